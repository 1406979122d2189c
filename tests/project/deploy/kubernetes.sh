#!/bin/sh
# Runs deploy/kubernetes/mesh.yml on a real Kubernetes of one machine, which needs no Docker and is confined to
# namespaces and cgroups of its own.
#
#   SCENARIOS=REGEX    selects among the scenarios of kubernetes/scenarios.py, such as deployment-updates
#
# The files in kubernetes/ take over from each other: run.sh makes the namespaces and removes what they leave,
# confine.sh shuts the machine out, cluster.sh starts Kubernetes, and main.py runs the scenarios. Only they need root.
#
# Only this file skips the test, and does so before any code of Mesh runs.
set -eu
umask 022
PATH="$PATH:/usr/sbin:/sbin"
sources=$(cd "$(dirname "$0")/../../.." && pwd)
here="$sources/tests/project/deploy/kubernetes"
kept="$sources/build/deploy/kubernetes"
tools="$kept/tools-1.34"

skip() {
    echo "skipped: $*"
    exit 77
}

# need FEATURE SCRIPT: tries the script in namespaces that end with it.
need() {
    why=$($as_root unshare --net --mount --pid --cgroup --uts --ipc --fork --mount-proc sh -ec "$2" 2>&1) ||
        skip "this machine does not offer $1: $why"
}

as_root=""
if [ "$(id -u)" != 0 ]; then
    as_root=sudo
    sudo true 2>/dev/null || skip "a cluster needs root or sudo"
fi
[ -e /sys/fs/cgroup/memory/cgroup.procs ] || skip "the cluster's confinement is written and tested for cgroup v1 only"
for controller in cpu cpuacct cpuset devices freezer memory pids; do
    $as_root test -w "/sys/fs/cgroup/$controller/cgroup.procs" || skip "the cgroups of $controller cannot be written"
done
[ "$(nproc)" -ge 2 ] || skip "the manifest's pods request more than one core"
[ "$(awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo)" -ge 6000000 ] || skip "the cluster needs 6 GB of memory"
[ -d "$tools" ] || command -v micromamba >/dev/null || skip "micromamba, which fetches Kubernetes, is not installed"
"$sources/scripts/deps.sh" kubernetes || skip "the packages that the cluster needs are not available"
need "namespaces" true
need "overlayfs" 'mount -t tmpfs tmpfs /mnt; cd /mnt; mkdir lower upper work
    mount -t overlay -o lowerdir=lower,upperdir=upper,workdir=work overlay lower'
need "bridges and veth links" 'ip link add bridge0 type bridge; ip link add type veth'
need "NAT with nftables" 'nft "table ip t { chain c { type nat hook output priority 0;
    dnat to numgen random mod 1 map { 0 : 127.0.0.1 }; }; }"'

mkdir -p "$kept"
[ -d "$tools" ] || "$here/tools.sh" "$tools" 1.34 || skip "the programs of Kubernetes cannot be downloaded"

[ -n "${BUILD:-}" ] || TARGET=programs "$sources/scripts/build.sh" release
dir=$(mktemp -d "$kept/run.XXXXXX")
trap 'rm -rf "$dir"' EXIT
trap 'exit 1' HUP INT TERM
echo "-- The images"
"$here/images.sh" "${BUILD:-$sources/build/release}" "$dir/images" || exit 1
exec $as_root "$here/run.sh" "$tools" "$dir" "${SCENARIOS:-}"
