#!/bin/sh
# Builds Mesh with the oldest supported dependencies, as Ubuntu 22.04 and RHEL 9 have them, and with an llhttp that the
# user supplies. Then it installs into lib64, runs real nodes, and builds users' projects. Needs no root.
#
# CMake 3.22, libuv 1.42, SQLite 3.34 and the headers of libcurl 7.76 and libpq 14 come from conda-forge, gcc 11 and
# llhttp 8.1 from Debian 12, and Jansson 2.13 from Debian 11.
# build/oldest/ keeps them and the build for the next run.
root=$(cd "$(dirname "$0")/../../.." && pwd)
work="$root/build/oldest"
old="$work/old" tree="$work/tree" prefix="$work/installed"
set -- "$prefix/bin/mesh"
# shellcheck source=tests/support/lib.sh
. "$root/tests/support/lib.sh"

command -v micromamba >/dev/null || skip "micromamba, which fetches the old CMake and libraries, is not installed"
grep -qx VERSION_CODENAME=bookworm /etc/os-release || skip "gcc 11 and llhttp 8.1 are taken from Debian 12"
"$root/scripts/deps.sh" oldest
cd "$dir"

# apt-get with the packages of Debian 11, apart from the system's lists.
old_apt() {
    run 0 apt-get -qq -o "Dir::Etc::SourceList=$dir/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::Cache=$dir" \
        -o "Dir::State::Lists=$dir/lists" -o Dir::State::Status=/dev/null "$@"
}

# Fills $old with the dependencies under test alone, so that all others are the system's.
fetch() {
    [ -x "$work/conda/bin/cmake" ] ||
        run 0 micromamba create --yes --prefix "$work/conda" --override-channels -c conda-forge cmake=3.22 libuv=1.42
    run 0 micromamba create --yes --prefix "$dir/bare" --override-channels -c conda-forge --no-deps \
        sqlite=3.34 libcurl=7.76 libpq=14
    mkdir -p lists/partial old/bin old/include old/lib/pkgconfig
    echo "deb ${MIRROR:-$("$root/scripts/test/mirror.sh")} bullseye main" >sources.list
    old_apt update
    old_apt download libjansson4 libjansson-dev
    for package in ./*.deb; do dpkg-deb -x "$package" .; done
    cp -a usr/include/* "$work"/conda/include/uv* old/include
    cp -a usr/lib/*/libjansson.so* "$work"/conda/lib/libuv.so* old/lib
    cp usr/lib/*/pkgconfig/jansson.pc "$work/conda/lib/pkgconfig/libuv.pc" old/lib/pkgconfig
    cp -a bare/include/sqlite3.h bare/include/curl bare/include/libpq-fe.h bare/include/*_ext.h old/include
    cp -a bare/lib/libsqlite3.so* old/lib
    for name in sqlite3 libcurl libpq; do
        sed "s|$dir/bare|$old|g" bare/lib/pkgconfig/$name.pc >old/lib/pkgconfig/$name.pc
    done
    sed -i "s|^libdir=.*|libdir=$old/lib|; s|^includedir=.*|includedir=$old/include|" old/lib/pkgconfig/*.pc
    ln -s "$work/conda/bin/cmake" "$work/conda/bin/ctest" old/bin
    for name in cc gcc; do ln -s /usr/bin/gcc-11 old/bin/$name; done
    for name in c++ g++; do ln -s /usr/bin/g++-11 old/bin/$name; done
    rm -rf "$old"
    mv old "$old"
}
[ -e "$old/lib/pkgconfig/libpq.pc" ] || fetch
unset CC CXX MESH MAKEFLAGS
export PATH="$old/bin:$PATH" PKG_CONFIG_PATH="$old/lib/pkgconfig:$prefix/lib64/pkgconfig"
versions=$({ cmake --version && gcc -dumpversion && pkg-config --modversion libuv jansson sqlite3 libcurl libpq; } |
    grep -oE '[0-9][0-9.]*' | cut -d . -f 1,2 | xargs)
[ "${versions%.*}" = "3.22 11 1.42 2.13 3.34 7.76 14" ] ||
    fail "CMake, gcc, libuv, Jansson, SQLite, libcurl and libpq have the versions $versions"

# The presets fix the build folder, so `make build` runs in a copy of the checkout.
mkdir -p "$tree/build/llhttp/src" "$tree/build/llhttp/include"
find "$tree" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
tar -C "$root" --exclude=./build --exclude=./.git -c . | tar -C "$tree" -x
cp -p /usr/share/llhttp/*.c "$tree/build/llhttp/src"
cp -p /usr/share/include/llhttp/llhttp.h "$tree/build/llhttp/include"
run 0 cmake -S "$tree" --preset release -D CMAKE_INSTALL_LIBDIR:PATH=lib64 -D "CMAKE_INSTALL_RPATH=$old/lib"
grep -q "^MESH_LLHTTP_SOURCES:PATH=$tree/" "$tree/build/release/CMakeCache.txt" || fail "the supplied llhttp is not used"
make -s -C "$tree" build
rm -rf "$prefix"
run 0 cmake --install "$tree/build/release" --prefix "$prefix"
for library in libmesh libmesh-gateway; do
    run 0 "$root/scripts/check/exports.sh" check "$prefix/lib64/$library.so"
done

echo "Running nodes"
run 0 ldd "$program"
has "=> $old/lib/libuv"
has "=> $old/lib/libjansson"
has "=> $old/lib/libsqlite3"
run 0 "$root/tests/system/smoke_test.sh" "$program" "$(find "$tree/build/release" -name account.so)"
run 0 "$program" token ada --jwt-key-file key --create-key --claim level=3
cut -d . -f 2 "$dir/out" | basenc --base64url -d 2>/dev/null | grep -q '"level":3' || fail "the token lacks its claim"

echo "Building with pkg-config, find_package, add_subdirectory and FetchContent"
run 0 "$program" new typed --live --cpp
run 0 env LD_LIBRARY_PATH="$prefix/lib64" make -C typed test
"$root/tests/project/install/readme.sh" "$dir"
run 0 cmake -S "$root/tests/project/install/outside" -B outside -G Ninja -D "mesh_DIR=$prefix/lib64/cmake/mesh" \
    -D "GREETER=$root/examples/plugin/greeter.c" -D "README=$dir/readme.c"
run 0 cmake --build outside
run 0 outside/served
has_line "HTTP/1.1 200 OK"
run 0 "$root/tests/project/install/within_test.sh" "$dir/within" build
