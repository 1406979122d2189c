#!/bin/sh
# Installs an existing build, or uninstalls it.
#   install.sh install BUILD-FOLDER
#   install.sh uninstall
# PREFIX (default /usr/local) is the destination; DESTDIR, if set, is a staging root for packagers.
#
# PREFIX/share/mesh/installed lists the installed files and the created directories, so that uninstall removes exactly
# these, even if the source tree has changed or is gone. An existing installation is removed first. Nothing is built and
# nothing is left in BUILD-FOLDER, so root can install a build that another user continues to work in.
#
# On a system with systemd, root's installation also creates the user mesh and /etc/mesh, as the Debian package does.
# Uninstalling stops the nodes, and keeps the user, their settings and their data.
set -eu
prefix="${PREFIX:-/usr/local}"
DESTDIR="${DESTDIR:-}"
export DESTDIR
case "$prefix" in
/*) ;;
*)
    echo "install.sh: PREFIX is '$prefix': expected an absolute path" >&2
    exit 2
    ;;
esac
prefix="${prefix%/}"
list="$DESTDIR$prefix/share/mesh/installed"
hooks="$(dirname "$0")/debian"
PATH="$PATH:/usr/sbin:/sbin"

# Prints the directory $1 and those above it that are not there yet, each with a / at its end.
missing() {
    folder="$1"
    while [ ! -d "$DESTDIR$folder" ] && [ "$folder" != / ]; do
        echo "$folder/"
        folder=$(dirname "$folder")
    done
}

# Writes $list: what an installation into an empty folder would bring, and what has to be made for it, the deepest first.
write_list() {
    stage=$(mktemp -d)
    trap 'rm -rf "$stage"' EXIT
    DESTDIR="$stage/root" cmake --install "$1" --prefix "$prefix" >/dev/null
    (cd "$stage/root" && find . ! -type d | sed 's|^\.||') >"$stage/files"
    echo "$prefix/share/mesh/installed" >>"$stage/files"
    while IFS= read -r file; do missing "$(dirname "$file")"; done <"$stage/files" | LC_ALL=C sort -ru >"$stage/folders"
    mkdir -p "$(dirname "$list")"
    LC_ALL=C sort "$stage/files" | cat - "$stage/folders" >"$list"
}

uninstall() {
    listed=$(cat "$list")
    echo "$listed" | while IFS= read -r path; do
        case "$path" in
        */) rmdir "$DESTDIR$path" 2>/dev/null || true ;; # unless somebody else has put something there
        *) rm -f "$DESTDIR$path" ;;
        esac
    done
}

# The loader's cache, where the library has come into, or gone from, a folder that it knows.
tell_loader() {
    [ -n "$DESTDIR" ] || [ "$(id -u)" != 0 ] || ldconfig
}

# Says what to do if the loader or pkg-config does not search the libraries' folder, such as /usr/local/lib64 on RHEL.
advise_paths() {
    libdir=$(sed -n 's|/libmesh\.so\.1$||p' "$list")
    if ! PATH="$PATH:/sbin" ldconfig -p | sed -n 's/.*libmesh\.so\.1 .* => //p' | xargs -r realpath -q |
        grep -qxF "$(realpath "$libdir/libmesh.so.1")"; then
        echo "For programs that link libmesh, put $libdir into LD_LIBRARY_PATH, or run:"
        echo "  echo $libdir | sudo tee /etc/ld.so.conf.d/mesh.conf && sudo ldconfig"
    fi
    if [ "$(realpath -q "$(pkg-config --variable=libdir mesh 2>/dev/null)")" != "$(realpath "$libdir")" ]; then
        echo "For pkg-config to find this installation, run:"
        echo "  export PKG_CONFIG_PATH=$libdir/pkgconfig"
    fi
}

systemd_finds_units() {
    [ "$prefix" = /usr ] || [ "$prefix" = /usr/local ]
}

# systemd need not be running, as while an image is made, if it will find the units by itself.
manages_services() {
    [ -z "$DESTDIR" ] && [ "$(id -u)" = 0 ] || return 1
    [ -d /run/systemd/system ] || { systemd_finds_units && command -v systemctl >/dev/null; }
}

# Copies the units to a folder that systemd searches, unless they would replace those of another installation.
publish_units() {
    searched=/usr/local/lib/systemd/system
    if [ -e "$searched/mesh@.service" ] || [ -e /usr/lib/systemd/system/mesh@.service ]; then
        echo "systemd keeps the units of another installation. To replace them:"
        echo "  cp $prefix/lib/systemd/system/mesh*.service /etc/systemd/system/ && systemctl daemon-reload"
        return
    fi
    printf '%s\n' "$searched/mesh@.service" "$searched/mesh-epmd.service" >>"$list"
    missing "$searched" >>"$list"
    install -D -m 644 -t "$searched" "$prefix/lib/systemd/system/mesh@.service" \
        "$prefix/lib/systemd/system/mesh-epmd.service"
}

set_up_services() {
    systemd_finds_units || publish_units
    missing /etc/mesh >>"$list"
    [ -d /etc/mesh ] || mkdir -m 755 /etc/mesh
    "$hooks/postinst.sh" configure
}

case "${1:-} $#" in
"install 2")
    [ -f "$2/installed/libmesh.a" ] || {
        echo "install.sh: there is nothing to install in $2: make build" >&2
        exit 1
    }
    [ ! -f "$list" ] || uninstall
    write_list "$2"
    cmake --install "$2" --prefix "$prefix" >/dev/null
    rm -f "$2/install_manifest.txt" "$2"/installed/*.pc "$2"/installed/*.service
    tell_loader
    ! manages_services || set_up_services
    echo "Installed under $DESTDIR$prefix; make uninstall, with the same PREFIX and DESTDIR, takes it away"
    [ -n "$DESTDIR" ] || advise_paths
    ;;
"uninstall 1")
    [ -f "$list" ] || {
        echo "install.sh: nothing that make install put there is under $DESTDIR$prefix ($list is missing)" >&2
        exit 1
    }
    ! manages_services || MESH_PROGRAM="$prefix/bin/mesh" "$hooks/prerm.sh" remove
    uninstall
    tell_loader
    ! manages_services || "$hooks/postrm.sh" remove
    ;;
*)
    echo "usage: install.sh install BUILD-FOLDER | uninstall" >&2
    exit 2
    ;;
esac
