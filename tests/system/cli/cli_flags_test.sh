#!/bin/sh
# shellcheck disable=SC1091,SC2154 # lib.sh, which sets program and dir
# Tests the rules that hold for each command and flag in the help: no error shows the password of a misplaced URL, and
# a value for a switch is explained. A flag that commands share is tried once, and with LONG_TESTS=1 in each of them.
. "$(dirname "$0")/../../support/lib.sh"

# Nothing can be reached from here: there is no cookie, epmd or database.
ERL_EPMD_PORT=$(free_ports 1)
export ERL_EPMD_PORT HOME="$dir"
cd "$dir" || exit
url="postgresql://me:s3cret@/bank?host=$dir"
printf 'name: a@127.0.0.1\ncookie: b\nhttp: 127.0.0.1:1\n' >mesh.yml # only for check-config, which then reads the secret files
: >tried
: >faults

# try ARGUMENT…: sets $first to the first line of the error.
try() {
    "$program" "$@" </dev/null >out 2>err || :
    ! grep -q s3cret err || echo "a password is shown: $*: $(cat err)" >>faults
    read -r first <err || :
}

try "$url"
try rescue "host=$dir password=s3cret" new.db
try run --capability "a,shards=$url"
for command in $("$program" --help | sed -n 's/^  \([a-z-]*\)  .*/\1/p'); do
    # The URL in each position, and one past the last.
    for before in "" a "a b" "a b c" "a b c :d" "a b c :d :e"; do
        # shellcheck disable=SC2086 # several words
        try "$command" $before "$url"
        case $first in *"unexpected argument"* | *"expected flags"* | *"expected only"*) break ;; esac
    done

    # What a command needs to get as far as using a flag. An unknown flag keeps a node from starting.
    case $command in
    call | cast | show | reclaim) set -- a b c ;;
    activate | forget) set -- a b ;;
    check | ring | drain | backup | new | certificates | token) set -- a ;;
    ids) set -- a --tag b ;;
    export | import) set -- --store none.db && try "$command" "$url" "$@" ;;
    rescue) try rescue "$url" new.db ;;
    check-config) set -- mesh.yml ;;
    run | shell | dev) set -- --unknown ;;
    *) set -- ;;
    esac
    "$program" "$command" --help | sed -n '/^  --/p' >all
    grep -vxFf tried all >flags || :
    [ -n "${LONG_TESTS:-}" ] || [ "${1:-}" = --unknown ] || cat flags >>tried
    while read -r flag placeholder _; do
        try "$command" "$flag=$url" "$@"
        case $placeholder:$first in
        [A-Z]*) ;; # it has a value
        *"$flag: takes no value" | *"$flag: expected true or false, got "*) ;;
        *) echo "a value for a switch: $command $flag: $first" >>faults ;;
        esac
    done <flags
done
[ ! -s faults ] || fail "$(cat faults)"

# Switches and some values may be repeated, and the last value counts.
run 2 "$program" drain a --force --force --timeout-ms 1 --timeout-ms 2 --json --json --undo
has_error '^mesh drain: expected --force or --undo, not both$'
run 2 "$program" drain -- a --force --undo
has_error '^mesh drain: expected --force or --undo, not both$'
run 2 "$program" epmd --port x --port y
has_error 'got "y"$'
run 2 "$program" show a b c --table a --table b
has_error '^mesh show: --table: given twice$'
run 2 "$program" nodes --help=1
has_error '^mesh nodes: --help: takes no value$'
