#!/bin/sh
# Unpacks packages of another Debian release into a new folder, with all that they need, including the C library.
#
#   unpack.sh RELEASE FOLDER PACKAGE...
#
# An apt with private lists and status downloads them from MIRROR or apt's mirror, so the system's packages are not
# changed. FOLDER/.packages lists the files of the packages, and is written last.
set -eu
release=$1
rm -rf "$2"
mkdir -p "$2"
root=$(cd "$2" && pwd)
apt="$root/.apt"
shift 2

uri="${MIRROR:-$("$(dirname "$0")/mirror.sh")}"
keyring=/usr/share/keyrings/debian-archive-keyring.gpg
[ ! -e "$keyring" ] || signed="[signed-by=$keyring] "
mkdir -p "$apt/archives/partial" "$apt/lists/partial"
echo "deb ${signed:-}$uri $release main" >"$apt/sources.list"
: >"$apt/status"
cat >"$apt/apt.conf" <<CONF
APT::Sandbox::User "";
APT::Install-Recommends "false";
Debug::NoLocking "true";
Dir::Etc::sourcelist "$apt/sources.list";
Dir::Etc::sourceparts "-";
Dir::State "$apt";
Dir::State::status "$apt/status";
Dir::Cache "$apt";
CONF
APT_CONFIG="$apt/apt.conf" apt-get update -qq
APT_CONFIG="$apt/apt.conf" apt-get install -qq --yes --download-only "$@"
for deb in "$apt"/archives/*.deb; do dpkg -x "$deb" "$root"; done
(cd "$apt/archives" && ls -- *.deb) >"$root/.packages"
rm -rf "$apt"
