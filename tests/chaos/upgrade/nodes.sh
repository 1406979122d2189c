# shellcheck shell=sh disable=SC2154 # the test sets root, capability and store
# A node `old` of the previous release and a node `new` of this build. Source it after lib.sh and release.sh.
install_release "$release"
old_program="$old/bin/mesh"

use_private_epmd
export HOME="$dir"

program_of() { if [ "$1" = old ]; then echo "$old_program"; else echo "$program"; fi; }
other_than() { if [ "$1" = old ]; then echo new; else echo old; fi; }
# start old|new MODULE [FLAG…]: starts a node of that release with $capability, $store and its build of the module.
start() {
    node="$1" module="$2"
    shift 2
    : >"$dir/$node.out"
    "$(program_of "$node")" run --cookie mesh --name "$node@127.0.0.1" --listen 127.0.0.1 \
        --module "$dir/$node/$module.so" --capability "$capability" --store "$store" "$@" \
        >"$dir/$node.out" 2>"$dir/$node.err" &
    echo $! >"$dir/$node.pid"
    await grep -q 'is ready' "$dir/$node.out"
}
stop() {
    pid=$(cat "$dir/$1.pid")
    kill "$pid"
    wait "$pid" || fail "the $1 node has failed: $(cat "$dir/$1.err")"
}
# ask old|new COMMAND…: runs a command of that release against its node.
ask() {
    node="$1"
    shift
    "$(program_of "$node")" "$@" --cookie mesh --node "$node@127.0.0.1"
}
