# shellcheck shell=sh disable=SC2034,SC2154 # the test sets root, and reads release
# Earlier releases, from the history. Source it after lib.sh, and after setting $root. $release is the previous one.
release=$("$root/scripts/test/previous-release.sh")

# extract_release RELEASE FOLDER: writes the sources of that release into the folder.
extract_release() {
    commit=$("$root/scripts/test/release-commit.sh" "$1") || fail "release $1 is unknown"
    git -C "$root" cat-file -e "$commit" 2>/dev/null || skip "the history lacks release $1"
    mkdir -p "$2"
    run 0 git -C "$root" archive --output "$dir/release.tar" "$commit"
    run 0 tar -x -C "$2" -f "$dir/release.tar"
}

# install_release RELEASE: sets $old to a folder in build/chaos/RELEASE that has bin/mesh and include/ of that release.
# The first test that asks builds it, and the others wait.
install_release() {
    tree="$root/build/chaos/$1"
    old="$tree/installed"
    mkdir -p "$tree"
    exec 8>"$tree/lock"
    flock --wait 7200 8 || fail "another test is still building release $1"
    if [ ! -e "$old/complete" ]; then
        extract_release "$1" "$tree"
        # This type compiles the sources in a few units without optimisation, which takes the least time.
        run 0 cmake -S "$tree" -B "$tree/build" -G Ninja -D MESH_TESTS=OFF -D MESH_WERROR=OFF -D CMAKE_BUILD_TYPE=None \
            -D CMAKE_C_FLAGS=-w
        run 0 cmake --build "$tree/build" --target mesh
        mkdir -p "$old/bin"
        cp "$tree/build/mesh" "$old/bin"
        cp -R "$tree/include" "$old"
        : >"$old/complete"
    fi
    exec 8>&-
}

# compile_for_both NAME SOURCE [FLAG]: compiles a file of tests/chaos/modules/ as $dir/old/NAME.so with the headers in
# $old, and as $dir/new/NAME.so with those of this build. A node loads only module files of its own release.
compile_for_both() {
    compiler=cc
    case "$2" in *.cpp) compiler="c++ -std=c++17" ;; esac
    for side in "old:$old" "new:$root"; do
        mkdir -p "$dir/${side%%:*}"
        # shellcheck disable=SC2086 # a list of words
        run 0 $compiler -shared -fPIC -I "${side#*:}/include" "$root/tests/chaos/modules/$2" ${3:-} \
            -o "$dir/${side%%:*}/$1.so"
    done
}
