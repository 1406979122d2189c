#!/bin/sh
# Tests `make install` into a private root. External programs must build with gcc, clang, g++ and clang++, through
# pkg-config and CMake's find_package, against the shared and the static library. `make uninstall` must then restore the
# root's previous contents.
#   install_test.sh BUILD-FOLDER FOLDER    FOLDER: the test's scratch folder
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
build="$1" dir="$2"
outside="$root/tests/project/install/outside"
warnings="-Wall -Wextra $("$root/scripts/check/tested.sh" --werror)"
cxx_compilers="g++${LONG_TESTS:+ clang++}" # for mesh.hpp, which is slow to compile
rm -rf "$dir"
mkdir -p "$dir"
cd "$dir"
export DESTDIR="$dir/root" PREFIX=/opt/mesh

fail() {
    echo "FAIL: $*" >&2
    exit 1
}
listing() {
    (cd "$DESTDIR" && find . | LC_ALL=C sort)
}

# Somebody else's files and an empty folder are there before.
mkdir -p "$DESTDIR/opt/mesh/bin" "$DESTDIR/opt/mesh/share/man"
echo other >"$DESTDIR/opt/mesh/bin/other"
listing >before
"$root/scripts/package/install.sh" install "$build" >/dev/null
listing >installed
"$root/scripts/package/install.sh" install "$build" >/dev/null # over itself
listing | diff -u installed - || fail "installed twice it is not the same"
prefix="$DESTDIR$PREFIX"
libdir=$(dirname "$(find "$prefix" -name 'libmesh.so.1')")
! grep -rlF -e "$root" -e "$DESTDIR" "$libdir/cmake" "$libdir/pkgconfig" "$prefix/share/mesh" ||
    fail "a path of the build is installed"

"$root/tests/project/install/readme.sh" "$dir"

# pkg-config. The installation is not at its prefix, so its files must find that themselves.
export PKG_CONFIG_PATH="$libdir/pkgconfig"
[ "$(pkg-config --modversion mesh)" = "$("$prefix/bin/mesh" --version | cut -d ' ' -f 2)" ] || fail "versions"
check() {
    said=$(LD_LIBRARY_PATH="$libdir" "./$1") || fail "$1 does not run"
    [ "$said" = "5 apples" ] || fail "$1 printed '$said'"
}
for package in mesh mesh-static mesh-gateway; do
    pkg-config --cflags $package | grep -q -e -fstack-clash-protection || fail "$package.pc does not protect stacks"
done
flags=$(pkg-config --cflags --libs mesh)
for compiler in "gcc -std=c11" "clang -std=c11" "g++ -std=c++17 -x c++" "clang++ -std=c++17 -x c++"; do
    program="by-${compiler%% *}"
    # shellcheck disable=SC2086 # lists of words
    $compiler $warnings "$outside/counter.c" $flags -o "$program" || fail "$compiler"
    readelf -d "$program" | grep -q 'NEEDED.*\[libmesh\.so\.1\]' || fail "$program is not linked with libmesh.so.1"
    check "$program"
done
# shellcheck disable=SC2086 # a list of words
gcc -std=c11 readme.c $flags -o readme || fail "the first program of the README"
LD_LIBRARY_PATH="$libdir" ./readme | diff readme.txt - || fail "the first program of the README prints something else"
# shellcheck disable=SC2086 # a list of words
gcc -std=c11 $warnings "$root/examples/counter/counter_test.c" $flags -o counter-test || fail "mesh_test.h"
LD_LIBRARY_PATH="$libdir" ./counter-test >log || fail "a test with the installed kit"
for compiler in $cxx_compilers; do
    # shellcheck disable=SC2086 # a list of words
    $compiler -std=c++17 $warnings "$outside/counter.cpp" $flags -o "$compiler-hpp" || fail "$compiler: mesh.hpp"
    check "$compiler-hpp"
done
# Checkers find nothing in programs that use the library, though it is not built for them.
for compiler in $cxx_compilers; do
    # shellcheck disable=SC2086 # a list of words
    $compiler -std=c++17 -g -O1 -fsanitize=address "$outside/throws.cpp" $flags -o "$compiler-asan" || fail "$compiler: ASan"
    [ "$(LD_LIBRARY_PATH="$libdir" "./$compiler-asan" 2>log)" = 190 ] || fail "ASan: $(cat log)"
done
# shellcheck disable=SC2086 # a list of words
gcc -std=c11 -g "$root/examples/game/main.c" "$root/examples/game/arena.c" $flags -o game || fail "the game"
LD_LIBRARY_PATH="$libdir" valgrind --quiet --error-exitcode=9 ./game game.db >/dev/null 2>log ||
    fail "valgrind: $(head -n 30 log)"

static=$(pkg-config --libs mesh-static)
# shellcheck disable=SC2086 # lists of words
gcc -std=c11 "$outside/counter.c" -I"$prefix/include" $static -o by-static || fail "the static library"
# shellcheck disable=SC2086 # lists of words
gcc -std=c11 readme.c -I"$prefix/include" $static -o readme-static || fail "the README with the static library"
./readme-static | diff readme.txt - || fail "the README with the static library prints something else"
! readelf -d by-static | grep -q 'libmesh' || fail "by-static needs the shared library"
check by-static
# shellcheck disable=SC2046 # a list of words
gcc -std=c11 -static "$outside/counter.c" $(pkg-config --static --cflags --libs mesh) -o all-static 2>log ||
    fail "a fully static link: $(cat log)"
check all-static
others=$(nm -g --defined-only "$libdir/libmesh.a" | awk 'NF == 3 && $3 !~ /^mesh_/ { print $3 }')
[ -z "$others" ] || fail "libmesh.a has other names than mesh_…:" "$others"

# CMake: both libraries, and a shared object with modules that the installed program runs.
cmake -S "$outside" -B cmake -G Ninja -D CMAKE_PREFIX_PATH="$prefix" -D GREETER="$root/examples/plugin/greeter.c" \
    -D README="$dir/readme.c" >log ||
    fail "cmake: $(cat log)"
cmake --build cmake >log || fail "cmake --build: $(cat log)"
! ninja -C cmake -t commands | grep -e ' -c ' | grep -v -e -fstack-clash-protection || fail "CMake does not protect stacks"
check cmake/counter
check cmake/counter_static
# shellcheck disable=SC2046,SC2086 # lists of words
gcc -std=c11 $warnings "$outside/served.c" $(pkg-config --cflags --libs mesh-gateway) -o served || fail "mesh-gateway"
for program in served cmake/served; do
    [ "$(LD_LIBRARY_PATH="$libdir" "./$program")" = "HTTP/1.1 200 OK" ] || fail "$program serves no metrics"
done
LD_LIBRARY_PATH="$libdir" cmake/readme | diff readme.txt - || fail "the README by find_package prints something else"
# A part of another program, which hides its libraries, loads modules, too.
gcc -std=gnu11 "$outside/host.c" -o host
# shellcheck disable=SC2086 # a list of words
gcc -std=c11 -shared -fPIC "$outside/part.c" $flags -o part.so || fail "part.c"
LD_LIBRARY_PATH="$libdir" ./host ./part.so ./cmake/greeter.so 2>log || fail "a module in a plugin: $(cat log)"
# A module that is built with gcc's ASan needs its runtime preloaded.
for preload in "" "$(gcc -print-file-name=libasan.so)"; do
    : >log
    LC_ALL=C.UTF-8 LD_PRELOAD="$preload" "$prefix/bin/mesh" run --module "$dir/cmake/greeter.so" --capability hall \
        >log 2>&1 &
    node=$!
    late=$(($(date +%s) + 100))
    until grep -q 'is ready' log || [ "$(date +%s)" -ge "$late" ]; do
        sleep 0.05
    done
    kill $node 2>/dev/null || true
    wait $node || fail "the installed program does not run with a module built outside: $preload $(cat log)"
    grep -q 'is ready' log || fail "the installed program does not get ready: $preload $(cat log)"
done

"$root/scripts/package/install.sh" uninstall
listing | diff -u before - || fail "uninstall leaves another tree than there was"
! "$root/scripts/package/install.sh" uninstall 2>log || fail "uninstalled twice"
grep -q 'nothing that make install put there' log || fail "uninstalled twice: $(cat log)"
