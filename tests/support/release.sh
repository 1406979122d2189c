# shellcheck shell=sh disable=SC2154 # the test sets root
# Earlier releases, built from the history. Source it after lib.sh.

# install_release COMMIT: sets $old to where that commit is installed, in build/chaos/COMMIT. Builds it the first time.
install_release() {
    tree="$root/build/chaos/$1"
    old="$tree/installed"
    [ ! -e "$old/complete" ] || return 0
    git -C "$root" cat-file -e "$1" 2>/dev/null || skip "the history lacks commit $1"
    mkdir -p "$tree"
    git -C "$root" archive "$1" | tar -x -C "$tree"
    run 0 cmake -S "$tree" -B "$tree/build" -G Ninja -D CMAKE_INSTALL_PREFIX="$old" -D MESH_TESTS=OFF \
        -D MESH_WERROR=OFF -D CMAKE_BUILD_TYPE=Debug
    run 0 cmake --build "$tree/build" --target programs
    run 0 cmake --install "$tree/build"
    : >"$old/complete"
}
