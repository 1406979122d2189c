#!/bin/sh
# Measures what typed calls cost in C and C++, and fails if a ratio is over its target (bench/README.md). Needs valgrind.
set -eu
cd "$(dirname "$0")/../.."
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
status=0

# report NAME TYPED OTHER TARGET
report() {
    awk -v name="$1" -v a="$2" -v b="$3" -v most="$4" 'BEGIN {
        printf "%-28s %8s / %-8s = %.2f (target %s)\n", name, a, b, a / b, most
        exit a / b > most
    }' || status=1
}

# Prints the instructions of a run of the program $1 with the variant $2 and $3 calls.
counted() {
    valgrind -q --tool=callgrind --callgrind-out-file="$dir/counts" "build/release/bench/$1" "$2" "$3"
    sed -n 's/^summary: //p' "$dir/counts"
}

# Prints the instructions of one call, as the difference between two runs.
instructions() {
    few=$(counted "$1" "$2" 2000)
    many=$(counted "$1" "$2" 22000)
    echo $(((many - few) / 20000))
}

[ -d build/release ] || cmake --preset release >/dev/null
cmake --build build/release --target mesh_bench_typed mesh_bench_typed_c >/dev/null
for message in int text item; do
    typed=$(instructions mesh_bench_typed_c "typed_$message")
    hand=$(instructions mesh_bench_typed_c "hand_$message")
    report "instructions, C, $message" "$typed" "$hand" 1
done
for message in int item; do
    typed=$(instructions mesh_bench_typed "typed_$message")
    hand=$(instructions mesh_bench_typed "hand_$message")
    report "instructions, C++, $message" "$typed" "$hand" 1.1
done
exit $status
