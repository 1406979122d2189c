#!/bin/sh
# Runs confine.sh as the first process of new namespaces, in new children of the caller's cgroups. Needs root.
#
#   run.sh TOOLS FOLDER SCENARIOS
#
# All processes and mounts of the cluster end with that process, which ends with this one. Then the cgroups are removed,
# and so is FOLDER, apart from the logs of a failure.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
dir=$2
groups="" cluster="" status=1

# Creates a cgroup in each hierarchy of version 1, and lists them in $groups.
make_cgroups() {
    while IFS=: read -r _ controllers path; do
        [ -n "$controllers" ] || continue
        stem="/sys/fs/cgroup/${controllers#name=}${path%/}/mesh-kubernetes"
        for group in "$stem"-*; do # SIGKILL leaves those of a run behind, empty
            [ ! -d "$group" ] || [ -d "/proc/${group##*-}" ] || grep -q . "$group/cgroup.procs" ||
                find "$group" -depth -type d -exec rmdir {} + || true
        done
        group="$stem-$$"
        mkdir "$group"
        groups="$groups $group"
        for file in cpuset.cpus cpuset.mems; do
            [ ! -e "$group/$file" ] || cat "$group/../$file" >"$group/$file"
        done
        # By default the whole cluster would get as much of a busy machine as one process.
        [ ! -e "$group/cpu.shares" ] || echo 8192 >"$group/cpu.shares"
    done </proc/self/cgroup
}

# remove_cgroup FOLDER: waits up to a minute for its processes to end, which they cannot do while runc has frozen them.
remove_cgroup() {
    for _ in $(seq 120); do
        find "$1" -name freezer.state -exec sh -c 'echo THAWED | tee "$@"' sh {} + >/dev/null 2>&1
        find "$1" -depth -type d -exec rmdir {} + 2>/dev/null && return
        sleep 0.5
    done
    echo "FAIL: cannot remove the cgroup $1" >&2
    status=1
}

clean_up() {
    set +e
    trap '' HUP INT PIPE TERM
    [ -z "$cluster" ] || kill -KILL "$cluster"
    for group in $groups; do case $group in */freezer/*) remove_cgroup "$group" ;; esac done
    for group in $groups; do [ ! -d "$group" ] || remove_cgroup "$group"; done
    if [ $status = 0 ]; then
        rm -rf "$dir"
    else
        rm -rf "$dir/images" "$dir/run"
        chown -R --reference="$dir" "$dir"
        echo "The logs are in $dir/logs" >&2
    fi
    exit $status
}
trap clean_up EXIT
trap exit HUP INT TERM

mkdir "$dir/logs" "$dir/run"
make_cgroups
# No variable of the caller gets in, so neither does its KUBECONFIG or proxy.
env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin GROUPS_TO_JOIN="$groups" setpriv --pdeathsig KILL sh -ec '
    for group in $GROUPS_TO_JOIN; do echo $$ >"$group/cgroup.procs"; done
    exec unshare --net --mount --pid --cgroup --uts --ipc --fork --kill-child --mount-proc "$@"' \
    sh "$here/confine.sh" "$@" &
cluster=$!
if wait $cluster; then status=0; fi
cluster=""
