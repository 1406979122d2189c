#!/bin/sh
# Tests that declarations.sh accepts each permitted place of a declaration, and reports the others with their location.
set -eu
check="$(cd "$(dirname "$0")/../../.." && pwd)/scripts/check/declarations.sh"
tree=$(mktemp -d)
trap 'rm -rf "$tree"' EXIT

# write FUNCTION SOURCE HEADER: fills a new tree. The declaration is on line 1, and gate.c exists in any case.
write() {
    rm -rf "$tree/src" "$tree/include"
    mkdir -p "$tree/include" "$tree/src/a" "$(dirname "$tree/$2")" "$(dirname "$tree/$3")"
    echo 'static int gate_count;' >"$tree/src/a/gate.c"
    echo "int $1(void) { return 0; }" >"$tree/$2"
    echo "int $1(void);" >"$tree/$3"
}

accepts() {
    write "$@"
    "$check" "$tree"
}

refuses() {
    write "$@"
    if found=$("$check" "$tree") || [ "$(echo "$found" | cut -d : -f 1,2)" != "$3:1" ]; then
        echo "expected $3:1 for $1, got: $found"
        exit 1
    fi
}

accepts mesh_fit src/a/fit.c include/mesh/types.h
accepts fit_of src/a/fit.c src/a/fit.h
accepts save_begin src/a/gate_save.c src/a/gate.h
accepts gate_load src/a/load.c src/a/gate.h
accepts cache_find src/a/keys_cache.c src/a/keys_state.h
accepts pause_begin src/a/members/pause.c src/a/members/members.h
accepts admin_purge src/node/admin/purge.c src/node/admin/jobs.h

refuses fit_of src/a/fit.c src/a/gate.h
refuses fit_of src/a/fit.c src/a/other.h
refuses gateway_open src/a/gateway.c src/a/gate.h
refuses fit_of src/b/fit.c src/a/fit.h
refuses admin_purge src/node/api/purge.c src/node/admin/jobs.h
