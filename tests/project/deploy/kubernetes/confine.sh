#!/bin/sh
# The first process of the cluster's namespaces. It shuts the machine out, and then runs cluster.sh for a bounded time.
#
#   confine.sh TOOLS FOLDER SCENARIOS
#
# Afterwards the cluster can write only to FOLDER/logs, to its own file systems in memory and cgroups, and to the
# sysctls of its own network, which has no route out. Wherever the checkout is, it finds its files in /run/test.
set -eu
[ $$ = 1 ] || {
    echo "$0 changes mounts: only run.sh may start it" >&2
    exit 2
}
deploy=$(cd "$(dirname "$0")/.." && pwd)
tools=$1 dir=$2
LIFETIME=40m

# Makes the machine's file systems read-only. /proc and /sys are dealt with below.
protect_files() {
    findmnt --list --noheadings --output TARGET | grep -vE '^/(proc|sys)(/|$)' | while read -r target; do
        ! mountpoint -q "$target" || mount -o remount,bind,ro "$target"
    done
}

# share FOLDER NAME MODE: makes it /run/test/NAME.
share() {
    mkdir -p "$dir/run/test/$2"
    mount --bind "$1" "$dir/run/test/$2"
    mount -o "remount,bind,$3" "$dir/run/test/$2"
}

replace_folders() {
    mount -t tmpfs -o mode=755 tmpfs "$dir/run"
    share "$deploy" deploy ro
    share "$deploy/../../../deploy/kubernetes" manifest ro
    share "$tools" tools ro
    share "$dir/images" images ro
    share "$dir/logs" logs rw
    # On some systems this is a link into the /run that is about to be hidden.
    resolver=$(readlink -m /etc/resolv.conf)
    mount --no-mtab --move "$dir/run" /run
    cd /run/test
    case $resolver in /run/*) install -D /dev/null "$resolver" ;; esac
    mount --bind deploy/kubernetes/config/resolv.conf /etc/resolv.conf
    mount --bind deploy/kubernetes/config/hosts /etc/hosts
    mount -t tmpfs -o mode=755 tmpfs /var
    mkdir /var/lib /var/log
    ln -s /run /var/run
    for folder in /tmp /dev/shm; do mount -t tmpfs tmpfs $folder; done
    mount --bind /dev/null /dev/kmsg
}

# The cgroups that run.sh has made become the roots.
replace_cgroups() {
    umount -R /sys
    mount -t sysfs sysfs /sys
    mount -o remount,bind,ro /sys
    mount -t tmpfs tmpfs /sys/fs/cgroup
    while IFS=: read -r _ controllers _; do
        [ -n "$controllers" ] || continue
        root="/sys/fs/cgroup/${controllers#name=}"
        mkdir "$root"
        case $controllers in name=*) controllers="none,$controllers" ;; esac
        mount -t cgroup -o "$controllers" cgroup "$root"
        grep -qx 1 "$root/cgroup.procs"
        [ ! -e "$root/release_agent" ] # only the machine's root has this file
    done </proc/self/cgroup
}

# The kubelet insists on six values. It reads them from plain files here, and the kernel keeps its own.
protect_sysctls() {
    mount --bind /proc/sys /proc/sys
    mount --bind /proc/sys/net /proc/sys/net
    mount -o remount,bind,ro /proc/sys
    for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
        kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
        file=$(mktemp)
        echo "${setting#*=}" >"$file"
        mount --bind "$file" "/proc/sys/${setting%=*}"
    done
}

# The machine is 10.99.0.1, pods follow it, and Services are in 10.96.0.0/24.
make_network() {
    hostname machine
    ip link set lo up
    ip link add cni0 address 02:00:00:00:00:01 type bridge
    ip address add 10.99.0.1/16 dev cni0
    ip link set cni0 up
    ip route add 10.96.0.0/24 dev cni0
}

protect_files
replace_folders
replace_cgroups
protect_sysctls
make_network
mount --make-rshared /
if [ -w /etc ] || [ -w /proc/sys/vm/swappiness ] || [ -n "$(ip route show default)" ]; then
    echo "FAIL: the cluster is not confined" >&2
    exit 1
fi

# Without exec, because the first process must collect orphans.
status=0
timeout --verbose $LIFETIME /run/test/deploy/kubernetes/cluster.sh "$3" || status=$?
exit $status
