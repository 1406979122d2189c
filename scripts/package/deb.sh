#!/bin/sh
# Creates the Debian packages libmesh1, libmesh-dev and mesh from an existing build.
#   deb.sh BUILD-FOLDER OUTPUT-FOLDER
set -eu
[ $# = 2 ] || {
    echo "usage: deb.sh BUILD-FOLDER OUTPUT-FOLDER" >&2
    exit 2
}
rm -rf "$2"
mkdir -p "$2"
cpack --config "$1/CPackConfig.cmake" -B "$2" >"$2/log" 2>&1 || {
    cat "$2/log" >&2
    exit 1
}
rm -rf "$2/_CPack_Packages" "$2/log" "$1"/install_manifest_*.txt "$1"/installed/*.pc "$1"/installed/*.service
for package in "$2"/*.deb; do echo "$package"; done
