#!/bin/sh
# Runs the files that Mesh ships for deployment against their real counterparts. Needs Debian, and root or sudo.
#
#   deploy.sh [PART…]    packages, image, devcontainer, oldest or kubernetes (tests/project/deploy/); all by default
#
#   MIRROR=URL      the Debian mirror; by default the one that apt uses here
#   BUILD=FOLDER    an existing build to make the packages and the pods' image from; by default build/release is built
#   SCENARIOS=REGEX selects among the scenarios of the part kubernetes
#
# build/deploy/ keeps the Debian roots, the packages of the previous release and the programs of Kubernetes for the next
# run. `make clean` removes them.
set -eu
cd "$(dirname "$0")/../.."
[ $# -gt 0 ] || set -- packages image devcontainer oldest kubernetes
for part; do
    case "$part" in
    packages | image | devcontainer | oldest | kubernetes) ;;
    *)
        echo "usage: deploy.sh [packages|image|devcontainer|oldest|kubernetes]…" >&2
        exit 2
        ;;
    esac
done

if [ "$*" != kubernetes ]; then # which is skipped if it cannot get what it needs
    scripts/deps.sh deploy
    MIRROR="${MIRROR:-$(scripts/test/mirror.sh)}"
    export MIRROR
fi
mkdir -p build/deploy build/fresh/packages
as_root=""
[ "$(id -u)" = 0 ] || as_root="sudo --preserve-env"

failed=""
for part; do
    start=$(date +%s)
    if [ "$part" = packages ] && [ -z "${BUILD:-}" ]; then # lintian requires a maintainer
        DEBFULLNAME="${DEBFULLNAME:-Mesh developers}" DEBEMAIL="${DEBEMAIL:-mesh@example.org}" \
            TARGET=programs scripts/build.sh release
    fi
    runner=$as_root status=0
    case "$part" in oldest | kubernetes) runner="" ;; esac # they find micromamba on the user's path
    $runner "tests/project/deploy/$part.sh" || status=$?
    case $status in
    0) echo "$part passed in $(($(date +%s) - start)) s" ;;
    77) echo "$part was skipped" ;;
    *) failed="$failed $part" ;;
    esac
done
[ -z "$failed" ] || {
    echo "Failed:$failed" >&2
    exit 1
}
