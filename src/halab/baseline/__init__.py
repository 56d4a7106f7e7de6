"""Baselines of the tenants' data: marking one, and putting the data back to it while the control plane runs.

A baseline lives in its cloud: in the database `halab_baselines`, and in copies beside each store. So it is part of
every snapshot, and outlasts the replacement of a controller.
"""
