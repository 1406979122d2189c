#!/bin/sh
# Builds the typed C examples, the C templates and their tests with several compilers, and runs them: at -O0 and -O2,
# without a sanitizer and with each one that the compiler has. The library is that of an existing build without
# sanitizers, so they check the programs and the code of the headers' macros.
#   [BUILD=FOLDER] scripts/test/compilers.sh [--errors] [COMPILER…]
# BUILD: build/release by default. --errors: also tests the messages for wrong uses, which takes a minute a compiler.
# shellcheck disable=SC2046,SC2086,SC2317 # lists of flags; functions that `report` calls
set -eu
root=$(cd "$(dirname "$0")/../.." && pwd)
build=$(realpath -m "${BUILD:-$root/build/release}")
[ -e "$build/libmesh.so" ] || {
    echo "$build has no libmesh.so: run \`make build\`, or set BUILD" >&2
    exit 2
}
tests_errors=false
if [ "${1:-}" = --errors ]; then
    tests_errors=true
    shift
fi
if [ $# = 0 ]; then
    for compiler in gcc-11 gcc gcc-14 clang clang-19; do
        ! command -v $compiler >/dev/null || set -- "$@" $compiler
    done
fi
examples=$(grep -l '<mesh/actor.h>' "$root"/examples/*/*.c) || {
    echo "no example includes mesh/actor.h" >&2
    exit 1
}
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP INT TERM
export ASAN_OPTIONS=detect_leaks=1:detect_stack_use_after_return=1 UBSAN_OPTIONS=print_stacktrace=1

for template in module live; do
    for file in $template.c ${template}_test.c; do
        sed "s/@NAME@/$template/g; s/@MODULE@/Sample/g" "$root/src/cli/templates/$file" >"$dir/$file"
    done
done

# With an argument, this program makes the mistakes that the sanitizers must find. Clang 14 accepts -fsanitize=function
# for C, but ignores it.
cat >"$dir/control.c" <<'END'
#include <stdlib.h>
static int zero(long unused) { return (int)unused * 0; }
int main(int argc, char **argv)
{
    int (*volatile wrong)(char **) = (int (*)(char **))zero;
    char *volatile freed = malloc(1);
    free(freed);
    return argc > 1 ? wrong(argv) + 0 * *(volatile char *)freed : 0;
}
END

flags_of() {
    case $1 in
    address) echo -fsanitize=address,undefined -fno-sanitize-recover=all ;;
    function) echo -fsanitize=function -fno-sanitize-recover=all ;;
    cfi) echo -fsanitize=cfi-icall -flto -fuse-ld=lld ;;
    esac
}

has_sanitizer() {
    "$compiler" -w $(flags_of "$1") "$dir/control.c" -o "$dir/control" && "$dir/control" && ! "$dir/control" fail
} >/dev/null 2>&1

compile() {
    "$compiler" -std=c11 -g -Wall -Wextra -Wpedantic -Werror -fvisibility=hidden -I"$root/include" $flags "$@"
}

# run SOURCE: builds a program and runs it.
run() {
    compile "$1" -o "$dir/program" -L"$build" -lmesh -Wl,-rpath,"$build" && (cd "$dir" && ./program)
}

# An example is a program or a plugin, and its test includes its source.
run_all() {
    for example in $examples; do
        if grep -q '^int main(' "$example"; then
            run "$example" || return
        else
            compile -shared -fPIC "$example" -o "$dir/example.so" || return
        fi
        [ ! -e "${example%.c}_test.c" ] || run "${example%.c}_test.c" || return
    done
    for template in module live; do
        compile -shared -fPIC "$dir/$template.c" -o "$dir/$template.so" && run "$dir/${template}_test.c" || return
    done
}

# report NAME COMMAND…: shows the command's output only if it fails.
status=0
report() {
    name=$1
    shift
    if "$@" >"$dir/log" 2>&1; then
        echo "$name: passed"
    else
        cat "$dir/log"
        echo "$name: FAILED"
        status=1
    fi
}

for compiler; do
    for sanitizer in none address function cfi; do
        if [ $sanitizer != none ] && ! has_sanitizer $sanitizer; then
            echo "$compiler, sanitizer $sanitizer: not available"
            continue
        fi
        for level in -O0 -O2; do
            flags="$level $(flags_of $sanitizer)"
            report "$compiler $level, sanitizer $sanitizer" run_all
        done
    done
    ! $tests_errors || report "$compiler, errors" \
        python3 -B "$root/tests/project/checks/actor_errors_test.py" "$root/include" "$compiler"
done
exit $status
