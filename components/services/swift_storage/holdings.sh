# shellcheck shell=bash disable=SC2154
# Lists a node's objects for halab/up/holdings.sh, which sets $check. OBJECTS: the folder of the node's device.
swift() {
    find "$OBJECTS" -ignore_readdir_race -name '*.data' -path "$OBJECTS/objects*" -printf "$check\tobject\t%P\t\n"
}
