#!/bin/sh
# halab's own provider. It runs the halab that last ran the program in this folder, else the last one at all.
package=${0##*/pulumi-resource-}
launcher=${0%/*}/halab-$(pwd -P | sha256sum | cut -c1-16)
[ -e "$launcher" ] || launcher=${0%/*}/halab
exec "$launcher" plugin "$package" -- "$@"
