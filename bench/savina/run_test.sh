#!/bin/sh
# Checks the results of Mesh's Savina workloads at small sizes, and that the runner refuses a wrong one.
#   run_test.sh PROGRAM    savina_mesh
set -eu
runner="$(dirname "$0")/run.py"
fakes=$(mktemp -d)
trap 'rm -rf "$fakes"' EXIT

"$runner" --programs "$(dirname "$1")" --contenders mesh --quick

# says STATUS TEXT: with the programs in $fakes, the runner exits with STATUS and prints TEXT.
says() {
    status=0
    output=$("$runner" --programs "$fakes" --contenders caf --only pingpong --quick 2>&1) || status=$?
    case "$status $output" in
    "$1 "*"$2"*) ;;
    *)
        echo "expected exit code $1 and \"$2\", but got $status and: $output"
        exit 1
        ;;
    esac
}

# fake NAME COMMANDS
fake() {
    printf '#!/bin/sh\n%s\n' "$2" >"$fakes/$1"
    chmod +x "$fakes/$1"
}

fake savina_mesh "echo \$2 1.0 1000"
says 0 "caf is skipped"
fake savina_caf "echo 49 1.0 1000"
says 1 "the result is 49, but must be 50"
fake savina_caf "echo 50 1.0 1000; exit 3"
says 1 "exit code 3"
