#!/bin/bash
# await_release.sh NODE: until the cluster has this pacemaker_remote node back and none of its instances is being moved.
# One version of the CIB must say both (evacuator.py, decide). The limit is that of the unit's start.
set -u

path="/cib[not(configuration/nodes/node[@uname='$1']//nvpair[@name='evacuating'])]/status/node_state[@uname='$1'][@node_fenced='0']"
exec {never}<> <(:)
until cibadmin --query --no-children --xpath "$path" >/dev/null; do
    read -rt 3 -u "$never" || :
done
