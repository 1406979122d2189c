#!/bin/sh
# Installs, uses and removes the Debian packages in a minimal root that has only dpkg, a shell, and their declared
# dependencies. Removal must leave nothing behind but the user mesh.
#   deb_test.sh BUILD-FOLDER FOLDER    FOLDER: the test's scratch folder
#
# The root is assembled offline from the files of this system's packages, in a second or two. It lacks undeclared
# packages, so a missing dependency fails the test. chroot enters it as root or in a user namespace; if neither is
# possible, the test exits with 77 (skipped).
set -eu
tests=$(cd "$(dirname "$0")" && pwd)
build="$1" dir="$2"
case "$dir" in /?*) ;; *) exit 2 ;; esac
if [ "$(id -u)" != 0 ]; then
    unshare --map-root-user true 2>/dev/null || {
        echo "skipped: chroot needs root or a user namespace, and this system allows none"
        exit 77
    }
    exec unshare --map-root-user "$0" "$@"
fi
rm -rf "$dir"
mkdir -p "$dir"
clean="$dir/root"

fail() {
    echo "FAIL: $*" >&2
    exit 1
}
inside() {
    PATH=/usr/sbin:/usr/bin:/sbin:/bin chroot "$clean" "$@"
}

"$tests/../../../scripts/package/deb.sh" "$build" "$dir/debs" >/dev/null

# Names of the installed packages that the given ones depend on, and those on, and so on; ours are not installed here.
closure() {
    dpkg-query -W -f '${db:Status-Abbrev}\t${Package}\t${Provides}\t${Pre-Depends}, ${Depends}\n' |
        awk -F '\t' -v wanted="$*" '
            function bare(s) { sub(/^ */, "", s); sub(/[ (:].*/, "", s); return s }
            $1 ~ /^ii/ {
                needs[$2] = $4
                n = split($3, names, ",")
                for (i = 1; i <= n; i++)
                    provider[bare(names[i])] = $2
            }
            END {
                for (n = split(wanted, queue, " "); at < n;) {
                    name = queue[++at]
                    if (!(name in needs))
                        name = provider[name]
                    if (name == "" || seen[name]++)
                        continue
                    print name
                    parts = split(needs[name], part, ",")
                    for (i = 1; i <= parts; i++) { # of alternatives, those that are installed
                        others = split(part[i], other, "|")
                        for (j = 1; j <= others; j++)
                            queue[++n] = bare(other[j])
                    }
                }
            }'
}

needed=$(for deb in "$dir"/debs/*.deb; do dpkg-deb -f "$deb" Depends | sed 's/([^)]*)//g; s/[,|]/ /g'; done)
# shellcheck disable=SC2046,SC2086 # lists of words
packages=$(closure dpkg dash sed grep coreutils findutils diffutils libc-bin $needed)

mkdir -p "$clean/usr/bin" "$clean/usr/sbin" "$clean/usr/lib" "$clean/usr/lib64" "$clean/tmp" "$clean/dev" \
    "$clean/var/lib/dpkg/info" "$clean/var/lib/dpkg/updates" "$clean/var/log"
for folder in bin sbin lib lib64; do ln -s "usr/$folder" "$clean/$folder"; done
: >"$clean/dev/null" # no device can be made in a user namespace; what is written here is thrown away with the root
# shellcheck disable=SC2086 # a list of words
dpkg-query -L $packages | grep '^/.' | LC_ALL=C sort -u | while IFS= read -r path; do
    [ -d "$path" ] && [ ! -L "$path" ] || [ ! -e "$path" ] || echo ".$path"
done >"$dir/files"
tar -C / -c --no-recursion -T "$dir/files" 2>/dev/null | tar -C "$clean" -x --keep-directory-symlink --no-same-owner
# shellcheck disable=SC2086 # a list of words
dpkg-query -s $packages >"$clean/var/lib/dpkg/status"
for package in $packages; do # its lists of files and of sums, under its name or with the architecture behind it
    for known in "/var/lib/dpkg/info/$package"[.:]*; do
        case "$known" in
        *.list | *.md5sums) cp "$known" "$clean/var/lib/dpkg/info/" ;;
        esac
    done
done
ln -sf dash "$clean/usr/bin/sh"
echo root:x:0:0::/root:/bin/sh >"$clean/etc/passwd"
echo root:x:0: >"$clean/etc/group"
touch "$clean/etc/passwd-" "$clean/etc/group-" "$clean/etc/.pwd.lock" # useradd leaves these
inside ldconfig
mkdir "$clean/debs"
cp "$dir"/debs/*.deb "$clean/debs/"

# All files but dpkg's own notes.
listing() {
    (cd "$clean" && find . ! -path './var/lib/dpkg*' ! -path './var/log*' ! -path './debs*' | LC_ALL=C sort)
}
listing >"$dir/before"
inside sh -c 'dpkg --install /debs/*.deb' >"$dir/log" 2>&1 || fail "dpkg --install: $(cat "$dir/log")"
[ -z "$(inside dpkg --audit)" ] || fail "dpkg --audit: $(inside dpkg --audit)"
inside dpkg --verify libmesh1 libmesh-dev mesh || fail "dpkg --verify"
inside id mesh >/dev/null || fail "the user mesh is missing"
inside ls /etc/mesh /usr/lib/systemd/system/mesh@.service >/dev/null || fail "the node cannot run as a service"
for library in libsqlite3-0 libpq5 libcurl4; do
    dpkg-deb -f "$dir"/debs/mesh_*.deb Depends | grep -qw $library || fail "the package mesh does not bring $library"
done

# The program runs, and one that is built outside of the root against what is inside finds its library there.
version=$(inside mesh --version) || fail "mesh does not run"
[ "$version" = "mesh $(dpkg-deb -f "$(echo "$dir"/debs/mesh_*.deb)" Version | sed 's/-.*//')" ] || fail "it is $version"
echo 'name: game@127.0.0.1' >"$clean/tmp/mesh.yml"
inside mesh check-config /tmp/mesh.yml --cookie c | grep -q '^port' || fail "mesh check-config"
[ "$(inside mesh --help | grep -c '^  [a-z]')" -lt "$(find "$clean/usr/share/man/man1" -name 'mesh*.1.gz' | wc -l)" ] ||
    fail "a command has no manual page"
libdir=$(dirname "$(find "$clean/usr/lib" -name libmesh.so)")
flags=$(PKG_CONFIG_LIBDIR="$libdir/pkgconfig" PKG_CONFIG_SYSROOT_DIR="$clean" pkg-config --cflags --libs mesh) ||
    fail "pkg-config: $flags"
# shellcheck disable=SC2086 # a list of words
gcc -std=c11 "$tests/outside/counter.c" -I"$clean/usr/include" -L"$libdir" $flags -o "$clean/tmp/counter" ||
    fail "no program can be built"
said=$(inside /tmp/counter) || fail "the program does not run"
[ "$said" = "5 apples" ] || fail "it printed '$said'"
"$tests/readme.sh" "$dir"
# shellcheck disable=SC2086 # a list of words
gcc -std=c11 "$dir/readme.c" -I"$clean/usr/include" -L"$libdir" $flags -o "$clean/tmp/readme" ||
    fail "the first program of the README cannot be built"
inside /tmp/readme | diff "$dir/readme.txt" - || fail "the first program of the README prints something else"
rm "$clean/tmp/counter" "$clean/tmp/readme" "$clean/tmp/mesh.yml"

# Without libmesh1 there is no libmesh-dev.
! inside dpkg --purge libmesh1 >"$dir/log" 2>&1 || fail "libmesh1 can be removed though libmesh-dev needs it"
inside dpkg --purge libmesh-dev libmesh1 mesh >"$dir/log" 2>&1 || fail "dpkg --purge: $(cat "$dir/log")"
! grep -i warning "$dir/log" || fail "dpkg --purge complains"
listing | diff -u "$dir/before" - || fail "something is left, or missing"
inside ldconfig -p >"$dir/log"
! grep libmesh "$dir/log" || fail "the loader still knows libmesh"
rm -rf "$clean"
