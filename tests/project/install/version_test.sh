#!/bin/sh
# The number of mesh/version.h shows in what is installed and in the changelog, find_package accepts requests for the
# previous release, and a module finds every function, in the program and in the shared library.
#   version_test.sh MESH BUILD-FOLDER
root=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=tests/support/lib.sh
. "$root/tests/support/lib.sh"
cd "$dir"

# An ordinary user's installation changes nothing outside its prefix, and says how its libraries are found.
mkdir stubs
printf '#!/bin/sh\necho 1000\n' >stubs/id
chmod +x stubs/id
run 0 env PATH="$dir/stubs:$PATH" DESTDIR= PREFIX="$dir/usr" "$root/scripts/package/install.sh" install "$2"
libdir=$(find "$dir/usr" -name libmesh.so.1 -printf %h)
has "$libdir into LD_LIBRARY_PATH"
has_line "  export PKG_CONFIG_PATH=$libdir/pkgconfig"

release=$(sed -nE 's/^#define MESH_VERSION_(MAJOR|MINOR|PATCH) //p' usr/include/mesh/version.h | paste -sd .)

run 0 "$program" --version
has_line "mesh $release"
for package in mesh mesh-static mesh-gateway; do
    run 0 env PKG_CONFIG_PATH="$libdir/pkgconfig:${PKG_CONFIG_PATH:-}" pkg-config --exact-version="$release" $package
done
for page in mesh mesh-run; do
    run 0 gzip -dc usr/share/man/man1/$page.1.gz
    has_line ".Os Mesh $release"
done
for library in libmesh libmesh-gateway; do
    run 0 readelf -d "$libdir/$library.so.$release"
    has "SONAME.*\[$library\.so\.1\]"
done
run 0 grep -m 1 '^## [0-9]' "$root/CHANGELOG.md"
has "^## $release( |\$)"

# request EXIT-CODE VERSION
request() {
    printf 'cmake_minimum_required(VERSION 3.20)\nproject(user NONE)\n' >CMakeLists.txt
    echo "find_package(mesh $2 REQUIRED PATHS $libdir/cmake NO_DEFAULT_PATH)" >>CMakeLists.txt
    run "$1" cmake -S . -B user -G Ninja
}
for version in "$("$root/scripts/test/previous-release.sh")" "${release%.*}" "$release EXACT"; do request 0 "$version"; done
request 1 "$(echo "$release" | awk -F . '{ print $1 "." $2 + 1 }')"
has_error "version: $release"

# A module that needs every function, linked with the library and not.
sed -n 's/^mesh_.*/void &(void); void (*uses_&)(void) = &;/p' "$root/src/exports.txt" >all.c
run 0 cc -c -fPIC -I usr/include all.c "$root/examples/plugin/greeter.c" "$root/tests/project/install/outside/part.c"
run 0 cc -shared all.o greeter.o -o plain.so
run 0 cc -shared all.o greeter.o -L "$libdir" -lmesh -o linked.so
run 0 cc -shared part.o -L "$libdir" -lmesh -o part.so
run 0 cc "$root/tests/project/install/outside/host.c" -o host
export LD_LIBRARY_PATH="$libdir"
for module in ./plain.so ./linked.so; do
    run 0 ./host ./part.so $module
    "$program" run --module $module --capability hall >$module.log 2>&1 &
    await grep 'is ready' $module.log
    kill $!
    wait $! || fail "$(cat $module.log)"
done

# A module of a later release is refused when it is loaded, not when it makes the call.
echo 'void mesh_later(void); void call(void) { mesh_later(); }' >later.c
run 0 cc -shared -fPIC later.c greeter.o -o later.so
run 1 timeout 100 "$program" run --module ./later.so --capability hall
has_error "undefined symbol: mesh_later; .*later release than Mesh $release"
