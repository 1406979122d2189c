#!/bin/sh
# Cross-builds for aarch64 with Debian's compiler and runs the unit tests under qemu.
#
# An apt with private lists and architecture settings unpacks the arm64 libraries into build/aarch64-sysroot, so the
# system's packages and architectures are not changed.
set -eu
cd "$(dirname "$0")/../.."
packages="libuv1 libuv1-dev libssl3 libssl-dev libc-ares2 libc-ares-dev libyaml-0-2 libyaml-dev libcmocka0 libcmocka-dev
    libjansson4 libjansson-dev libedit2 libedit-dev libbsd0 libmd0 libtinfo6 libsqlite3-0 libsqlite3-dev
    zlib1g zlib1g-dev libcurl4-openssl-dev libpq-dev"
sysroot="$PWD/build/aarch64-sysroot"
apt="$PWD/build/aarch64-apt"

scripts/deps.sh aarch64
# Without a library of llhttp, the build compiles the host's sources.
if pkg-config --exists libllhttp; then
    packages="$packages libllhttp-dev libllhttp$(pkg-config --modversion libllhttp | cut -d . -f 1,2)"
fi

# Downloads the packages and unpacks them; .complete names what is there.
fill_sysroot() {
    rm -rf "$sysroot" "$apt"
    mkdir -p "$sysroot" "$apt/debs"
    : >"$apt/status"
    cat >"$apt/apt.conf" <<CONF
APT::Architecture "arm64";
APT::Architectures { "arm64"; };
APT::Sandbox::User "";
Dir::State "$apt";
Dir::State::status "$apt/status";
Dir::Cache "$apt";
CONF
    export APT_CONFIG="$apt/apt.conf"
    apt-get update -qq
    # shellcheck disable=SC2086 # a list of words
    (cd "$apt/debs" && apt-get download -qq $packages)
    for deb in "$apt"/debs/*.deb; do dpkg -x "$deb" "$sysroot"; done
    # An absolute link, such as libz.so of Debian 12, must stay within the sysroot.
    find "$sysroot" -lname '/*' | while read -r link; do ln -sfn "$sysroot$(readlink "$link")" "$link"; done
    # Only the headers of libcurl are used, so pkg-config must not look for the libraries that it depends on.
    sed -i '/^Requires/d' "$sysroot/usr/lib/aarch64-linux-gnu/pkgconfig/libcurl.pc"
    echo "$packages" >"$sysroot/.complete"
    rm -rf "$apt"
}

command -v apt-get >/dev/null || {
    echo "test-aarch64 needs apt, for the arm64 packages: $packages" >&2
    exit 1
}
[ "$(cat "$sysroot/.complete" 2>/dev/null)" = "$packages" ] || fill_sysroot
scripts/build.sh aarch64
exec scripts/test/run.sh aarch64 aarch64 --label-regex unit
