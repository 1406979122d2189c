# shellcheck shell=sh disable=SC2034
# Shared helpers of the system tests, which source this file with the program's path in $1.
#
# Sets $program, and $dir: a temporary directory that is removed on exit. `run` saves a command's output in $dir/out and
# $dir/err, and `fail` prints the beginning of both. Whatever the test has started ends with it, also after a failure.
set -eu
LC_ALL=C
export LC_ALL
program="$1"
dir="$(mktemp -d)"
: >"$dir/out"
: >"$dir/err"
inherited_epmd_port="${ERL_EPMD_PORT:-}"
support_dir="$(CDPATH='' cd "$(dirname "$0")" && pwd)/"
support_dir="${support_dir%/tests/*}/tests/support"

# Prints the pids of the test's children, of theirs, and so on.
descendants() {
    grep -s '^PPid:' /proc/[0-9]*/status | awk -F '[/\t]' -v test=$$ '
        function list(of, pid) { for (pid in parent) if (parent[pid] == of) { print pid; list(pid) } }
        { parent[$3] = $NF }
        END { list(test) }'
}

# Ends the test's descendants, also frozen ones. They get two seconds in all to exit by themselves.
# shellcheck disable=SC2086 # a list of pids
end_descendants() {
    started=$(descendants) polls=100
    kill -TERM $started || true
    kill -CONT $started || true
    for child in $started; do
        while [ "$polls" -gt 0 ] && kill -0 "$child"; do
            polls=$((polls - 1))
            sleep 0.02
        done
        kill -KILL "$child" || true
    done
    wait
} 2>/dev/null

# A node that finds no epmd starts one as a daemon. This does `epmd -kill`, but only on a port that the test has chosen.
end_epmd() {
    [ "${ERL_EPMD_PORT:-$inherited_epmd_port}" = "$inherited_epmd_port" ] ||
        perl -MIO::Socket::INET -e 'alarm 10; $epmd = IO::Socket::INET->new(shift) or exit; print $epmd "\0\1k"; <$epmd>' \
            "127.0.0.1:$ERL_EPMD_PORT" || true
}

# at_exit COMMAND: runs it on exit, after the descendants have ended. It is for daemons, which are not among them.
exit_commands=""
at_exit() { exit_commands="$1; $exit_commands"; }

# keep_evidence STATUS: copies the files of a failed test to the folder that `make chaos` provides.
keep_evidence() {
    [ "$1" = 0 ] || [ -z "${MESH_TEST_EVIDENCE:-}" ] || cp -R "$dir" "$MESH_TEST_EVIDENCE/" || true
}

trap 'keep_evidence $?; end_descendants; eval "$exit_commands"; end_epmd; rm -rf "$dir"' EXIT
trap 'exit 1' HUP INT TERM

fail() {
    echo "FAIL: $*" >&2
    echo "--- standard output" >&2
    head -n 60 "$dir/out" >&2
    echo "--- standard error" >&2
    head -n 100 "$dir/err" >&2
    exit 1
}

# record KIND TEXT: records a signal that the test has received and asserted (tests/project/signals/check.sh).
record() {
    printf '%s\t%s\n' "$1" "$2" >>"${MESH_TEST_SIGNALS:-/dev/null}"
}

# skip REASON: ends the test with the code that ctest takes as skipped.
skip() {
    echo "skipped: $*"
    record skipped "$*"
    exit 77
}

# run EXIT-CODE COMMAND…: runs it without input unless the caller gives some, and expects that exit code.
run() {
    wanted="$1"
    shift
    code=0
    "$@" >"$dir/out" 2>"$dir/err" || code=$?
    [ "$code" = "$wanted" ] || fail "exit code $code instead of $wanted: $*"
}

# The line, whole, is on standard output; the pattern is in a line of standard output, or of standard error.
has_line() {
    grep -qxF -e "$1" "$dir/out" || fail "no line '$1'"
}
has() {
    grep -qE -e "$1" "$dir/out" || fail "nothing like '$1'"
}
has_error() {
    grep -qE -e "$1" "$dir/err" || fail "nothing like '$1' on standard error"
}

# await COMMAND…: waits until it succeeds, for $patience_s seconds or else 100. Each look starts three programs, so they
# become rarer.
await() {
    pause_cs=1
    late=$(($(date +%s) + ${patience_s:-100}))
    until "$@" >/dev/null 2>&1; do
        [ "$(date +%s)" -lt "$late" ] || fail "in vain: $*"
        [ "$pause_cs" = 9 ] || pause_cs=$((pause_cs + 1))
        sleep "0.0$pause_cs"
    done
}

# free_ports COUNT: prints ports of 127.0.0.1 that stay reserved until the test exits.
free_ports() { "$support_dir/free_ports.pl" "$1" $$; }

# Gives the test's nodes a port of their own for epmd. The first node starts epmd there, unless start_epmd has done so.
use_private_epmd() {
    ERL_EPMD_PORT=$(free_ports 1)
    export ERL_EPMD_PORT ERL_EPMD_ADDRESS=127.0.0.1
}

# Runs `mesh epmd` on a private port, and waits until it listens.
start_epmd() {
    use_private_epmd
    "$program" epmd >"$dir/epmd.log" 2>&1 &
    await grep -q 'epmd listening' "$dir/epmd.log"
}

# run_node NAME FLAG…: runs NAME@127.0.0.1 until it is ready, and sets $name and $node, its pid. Its output is in
# $dir/NAME.out and $dir/NAME.err.
run_node() {
    name="$1"
    shift
    : >"$dir/$name.out"
    "$program" run --name "$name@127.0.0.1" "$@" >"$dir/$name.out" 2>"$dir/$name.err" &
    node=$!
    await grep -q 'is ready' "$dir/$name.out"
}
