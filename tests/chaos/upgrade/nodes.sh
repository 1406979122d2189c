# shellcheck shell=sh disable=SC2154 # the test sets root, capability and store
# A node `old` of release 0.3 and a node `new` of this build. Source it after lib.sh and release.sh. The test's second
# argument, if any, is where that release is installed. $release selects another.
release=${release:-0.3}
if [ $# = 1 ]; then install_release "$release"; else old="$2"; fi
old_program="$old/bin/mesh"

ERL_EPMD_PORT=$("$root/tests/support/free_ports.pl" 1 $$)
ERL_EPMD_ADDRESS=127.0.0.1
HOME="$dir"
export ERL_EPMD_PORT ERL_EPMD_ADDRESS HOME

program_of() { case "$1" in old*) echo "$old_program" ;; *) echo "$program" ;; esac }
# start old|new MODULE [FLAG…]: starts a node of that release with $capability and $store, which may be empty.
start() {
    node="$1" module="$2"
    shift 2
    : >"$dir/$node.out"
    "$(program_of "$node")" run --cookie mesh --name "$node@127.0.0.1" --listen 127.0.0.1 --module "$dir/$module.so" \
        --capability "$capability" ${store:+--store "$store"} "$@" >"$dir/$node.out" 2>"$dir/$node.err" &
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
