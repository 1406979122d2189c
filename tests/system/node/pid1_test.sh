#!/bin/sh
# shellcheck disable=SC1091,SC2154,SC2086 # lib.sh, which sets program and dir; as_pid_1 is a list of words
# As PID 1 of a container, commands end by the same signals as elsewhere, and leave no zombies.
#   pid1_test.sh MESH MODULE PROGRAM    MODULE: unruly.c; PROGRAM: aborting.c
. "$(dirname "$0")/../../support/lib.sh"
module="$2" aborting="$3"
port=$(free_ports 1)
prlimit --pid $$ --core=0
as_pid_1="unshare --pid --fork --mount-proc --kill-child"
[ "$(id -u)" = 0 ] || as_pid_1="$as_pid_1 --map-root-user"
$as_pid_1 true 2>/dev/null || skip "this user cannot create a pid namespace"

children_of() {
    grep -ls "^PPid:[[:space:]]*$1\$" /proc/[0-9]*/status | cut -d / -f 3 | grep .
}
# start PATTERN ARGUMENT…: starts mesh, and waits for that output. Sets $init to the pid that PID 1 has outside.
start() {
    pattern="$1"
    shift
    : >"$dir/err"
    $as_pid_1 "$program" "$@" >"$dir/err" 2>&1 &
    runner=$!
    await grep -q "$pattern" "$dir/err"
    init=$(children_of "$runner")
}
start_node() {
    start 'is ready' run --module "$module" --capability pit --http "127.0.0.1:$port" --drain-ms 1000000
}
call() {
    curl -s --max-time 100 -H 'Content-Type: application/json' -H 'Mesh-Timeout-Ms: 100000' -d "\"$1\"" \
        "http://127.0.0.1:$port/call/pit/Unruly/x"
}
ends_with() {
    await test ! -e "/proc/$init"
    code=0
    wait "$runner" || code=$?
    [ "$code" = "$1" ] || fail "exit code $code instead of $1"
}
reports_only_abort() {
    has_error 'crashed by SIGABRT'
    ! grep -q SIGSEGV "$dir/err" || fail "abort() is reported as a segfault"
}

run 2 $as_pid_1 "$program" run --unknown

# abort(), in a module and in a program that embeds the library.
start_node
call abort >/dev/null || true
ends_with 134
reports_only_abort
run 134 $as_pid_1 "$aborting"
reports_only_abort

# A module gets the status of its own child, and the orphan that this leaves is collected.
start_node
before=$(children_of "$init" || true)
[ "$(call orphan)" = 7 ] || fail "the module did not get its child's exit code"
orphan=$(children_of "$init" | grep -vxF "$before")
kill -KILL "$orphan"
await test ! -e "/proc/$orphan"
kill -TERM "$init"
ends_with 0

# A further SIGTERM ends a stop that hangs.
start_node
call hang >/dev/null &
await grep -q hanging "$dir/err"
has_ended_by_sigterm() {
    ! kill -TERM "$init"
}
await has_ended_by_sigterm
ends_with 143

# A command is ended by a signal for which it has no handler.
start . epmd --address 127.0.0.1 --port "$port"
kill -USR1 "$init"
ends_with 138
