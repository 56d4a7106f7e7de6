# What every node boots with. components/seed.py merges it with the login text and the node's own values, as trees:
# mappings key by key, lists one after the other, the later scalar wins.
preserve_hostname: false
manage_etc_hosts: false
disable_root: false
ssh_pwauth: false
ssh_deletekeys: false
users: []
