#!/bin/sh
# The library as a part of another project, as docs/install.md says, with the first program of the README: by
# add_subdirectory, and by FetchContent from a git URL. The project may have targets called game and counter, gets no
# tests, and needs no C++ compiler.
#   within_test.sh FOLDER [build]    FOLDER is the test's own
# With `build` both are built and run (`make chaos`). Without it the first is configured, and the compiler reads its
# programs and the library.
set -eu
root=$(cd "$(dirname "$0")/../../.." && pwd)
dir="$1"
rm -rf "$dir"
mkdir -p "$dir/mine" "$dir/fetched"
"$(dirname "$0")/readme.sh" "$dir"

fail() {
    echo "FAIL: $*" >&2
    cat "$dir/log" >&2
    exit 1
}
project() {
    echo 'cmake_minimum_required(VERSION 3.20)'
    echo 'project(mine C)'
    cat
    cat <<CMAKE
set(CMAKE_C_STANDARD 11)
add_executable(game $dir/readme.c)
target_link_libraries(game PRIVATE mesh::mesh)
add_executable(counter $dir/readme.c)
target_link_libraries(counter PRIVATE mesh::static)
CMAKE
}

echo "add_subdirectory($root mesh)" | project >"$dir/mine/CMakeLists.txt"
CXX="$dir/none" cmake -S "$dir/mine" -B "$dir/mine/build" -G Ninja -D MESH_OPTIMISE=-O0 >"$dir/log" 2>&1 || fail "cmake"
built() {
    cmake --build "$1" >"$dir/log" 2>&1 || fail "cmake --build"
    for program in game counter; do
        "$1/$program" | diff "$dir/readme.txt" - || fail "$program printed something else"
    done
}
(cd "$dir/mine/build" && ctest -N) >"$dir/log" 2>&1
grep -q '^Total Tests: 0$' "$dir/log" || fail "tests of the library are the project's"
if [ "${2:-}" != build ]; then
    ninja -C "$dir/mine/build" -t commands game counter | sed -n 's/ -c / -fsyntax-only /p' >"$dir/compile"
    grep -q unity_path "$dir/compile" || fail "the programs do not have the library built"
    (cd "$dir/mine/build" && sed 's/ -MD -MT [^ ]* -MF [^ ]*//' "$dir/compile" | sh -e) >"$dir/log" 2>&1 || fail "compiling"
    exit 0
fi
built "$dir/mine/build"

if git -C "$root" rev-parse HEAD >/dev/null 2>&1; then
    project >"$dir/fetched/CMakeLists.txt" <<CMAKE
include(FetchContent)
FetchContent_Declare(mesh GIT_REPOSITORY file://$root GIT_TAG $(git -C "$root" rev-parse HEAD))
FetchContent_MakeAvailable(mesh)
CMAKE
    cmake -S "$dir/fetched" -B "$dir/fetched/build" -G Ninja -D MESH_OPTIMISE=-O0 >"$dir/log" 2>&1 ||
        fail "FetchContent"
    built "$dir/fetched/build"
fi
