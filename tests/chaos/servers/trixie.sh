#!/bin/sh
# Runs the scenario `servers` with the libcurl of Debian 13, from the repository's root.
#   trixie.sh COMMAND…    the command of main.py
set -eu
# The node runs on the C library of Debian 13, which suits only programs that were built on an older one.
grep -qx VERSION_CODENAME=bookworm /etc/os-release || {
    echo "skipped: the run with the libcurl of Debian 13 needs Debian 12"
    exit 77
}
root=build/libcurl/trixie
[ -e "$root/.packages" ] || scripts/test/unpack.sh trixie "$root" libcurl4 libstdc++6
exec "$@" --libraries "$root/usr/lib/$(cc -print-multiarch)"
