# shellcheck shell=sh disable=SC2154 # the test sets root
# Earlier releases, built from the history. Source it after lib.sh.

# install_release RELEASE: sets $old to where that release is installed, in build/chaos/RELEASE. Builds it once.
install_release() {
    tree="$root/build/chaos/$1"
    old="$tree/installed"
    [ ! -e "$old/complete" ] || return 0
    commit=$("$root/scripts/test/release-commit.sh" "$1") || fail "release $1 is unknown"
    git -C "$root" cat-file -e "$commit" 2>/dev/null || skip "the history lacks release $1"
    mkdir -p "$tree"
    git -C "$root" archive "$commit" | tar -x -C "$tree"
    run 0 cmake -S "$tree" -B "$tree/build" -G Ninja -D CMAKE_INSTALL_PREFIX="$old" -D MESH_TESTS=OFF \
        -D MESH_WERROR=OFF -D CMAKE_BUILD_TYPE=Debug
    run 0 cmake --build "$tree/build" --target programs
    run 0 cmake --install "$tree/build"
    : >"$old/complete"
}
