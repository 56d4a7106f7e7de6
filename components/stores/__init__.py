"""Programs that run on nodes for `halab reset`. Each looks after one kind of store of the tenants' data.

This folder has those that several services use. The others are in the files/ of their service.

A program has these functions. Each gets a baseline's `id`, and the `options` of its `Store` (recipes/resetting.py).

keep(id, options)            copies the store for the baseline, and returns its state
look(id, options, kept)      returns the store's state; `kept` is what `keep` has returned
put_back(id, options, kept)  makes the state equal to `kept`
damage(id, options, kept)    says what is wrong with the copy, or returns ""; optional
forget(id, options)          deletes the copy; optional

A state maps the name of each thing in the store to a value that JSON can hold.

The program of a `Reaction` has one function. `peers` are the addresses of the service's nodes.

pending(peers)               says what the service is still doing on this node, or returns ""

The programs are sent as text, and so import nothing of halab.
"""
