# shellcheck shell=sh disable=SC1091,SC2034,SC2154 # lib.sh sets dir, and release.sh sets release
# Shared by the tests of this folder, which source it with MESH and BUILD-FOLDER as their arguments.
#
# Sets $previous to the sources of the previous release, in which include/ and build/release/ are those of this build.
# That release's own tests then judge its programs, whatever this release has made of those tests.
root=$(cd "$(dirname "$0")/../../.." && pwd)
. "$root/tests/support/lib.sh"
. "$root/tests/support/release.sh"
build=$(cd "$2" && pwd)
previous="$dir/$release"
extract_release "$release" "$previous"
rm -r "$previous/include"
mkdir "$previous/build"
ln -s "$root/include" "$previous/include"
ln -s "$build" "$previous/build/release"

# is_repeat OLD NEW: whether the short form leaves out a file or a folder, because this release has an equal one.
is_repeat() { [ -z "${LONG_TESTS:-}" ] && diff -r "$1" "$2" >/dev/null 2>&1; }
