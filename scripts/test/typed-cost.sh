#!/bin/sh
# Measures what typed actors cost in C and C++, and fails if a ratio is over its target (bench/README.md). Needs valgrind.
#   scripts/test/typed-cost.sh [calls | compile]
set -eu
cd "$(dirname "$0")/../.."
before=1b83d72e # the last commit without typed actors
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

# Appends the CPU seconds of a command to the file $1.
timed() {
    file=$1
    shift
    /usr/bin/time -f '%U %S' -a -o "$file" "$@"
}

least() {
    awk 'NR == 1 || $1 + $2 < least { least = $1 + $2 } END { print least }' "$1"
}

if [ "${1:-calls}" = calls ]; then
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
fi

if [ "${1:-compile}" = compile ]; then
    git archive $before include examples/counter/counter.cpp | tar -x -C "$dir"
    for compiler in g++ clang++; do
        for level in -O0 -O2; do
            rm -f "$dir/typed" "$dir/before"
            for _ in 1 2 3; do
                timed "$dir/typed" $compiler -std=c++17 $level -Iinclude -c bench/local/one_actor.cpp -o "$dir/o"
                timed "$dir/before" $compiler -std=c++17 $level -I"$dir/include" -c "$dir/examples/counter/counter.cpp" -o "$dir/o"
            done
            report "CPU seconds, $compiler $level" "$(least "$dir/typed")" "$(least "$dir/before")" 1.5
        done
    done
fi
exit $status
