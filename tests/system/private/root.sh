#!/bin/sh
# Gives the current mount namespace the root of a freshly installed host, on which Mesh is installed from a build.
#   root.sh FOLDER TREE BUILD
# The root is an overlay of this machine's. Everything that the host writes goes to FOLDER/written.
set -eu
folder="$1" tree="$2" build="$3"
mkdir -p "$folder/work" "$folder/root"
mount -t overlay -o "lowerdir=/,upperdir=$folder/written,workdir=$folder/work" host "$folder/root"
cd "$folder/root"
mkdir -p opt/tree opt/build run/old run/checkpoint usr/local/bin usr/local/lib/pkgconfig usr/local/lib/cmake/mesh
chmod 1777 tmp run/checkpoint
mount -o bind,ro "$tree" opt/tree
mount -o bind,ro "$build" opt/build
mount --rbind /dev dev
mount -t tmpfs shm dev/shm
mount --rbind /sys sys
mount -t proc proc proc
cp -R "$(dirname "$0")/stand_ins/." usr/local/bin
pivot_root . run/old
umount --lazy /run/old

ln -s /opt/build/mesh /usr/local/bin
ln -s /opt/tree/deploy /usr/share/doc/mesh
rmdir /var/lib/mesh
for library in mesh mesh-gateway; do
    printf 'Name: %s\nDescription: Mesh\nVersion: 0\nCflags: -I/opt/tree/include\nLibs: -L/opt/build -l%s -lmesh\n' \
        $library $library >/usr/local/lib/pkgconfig/$library.pc
done
cat >/usr/local/lib/cmake/mesh/meshConfig.cmake <<END
add_library(mesh::headers INTERFACE IMPORTED)
target_include_directories(mesh::headers INTERFACE /opt/tree/include)
add_library(mesh::mesh INTERFACE IMPORTED)
target_link_libraries(mesh::mesh INTERFACE mesh::headers /opt/build/libmesh.so)
END
