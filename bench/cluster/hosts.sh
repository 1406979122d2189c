#!/bin/sh
# Compares links between machines, which the cookie encrypts, with plain ones. Prints each run's figures, and medians.
#   hosts.sh MESH_BENCH [RUNS]
#
# Both kinds use the loopback device of a private network namespace, so only the encryption differs. A node takes its
# peer for another machine if the two ends of their connection have different addresses, which a route arranges.
set -eu
bench=${1:?usage: hosts.sh MESH_BENCH [RUNS]} runs=${2:-5}
[ "${3-}" = inside ] || exec unshare --map-root-user --net "$0" "$bench" "$runs" inside
plain=192.0.2.1 encrypted=192.0.2.2
ip link set lo up
ip address add $plain dev lo
ip route add local $encrypted dev lo src $plain

figures=$(mktemp) output=$(mktemp)
trap 'rm -f "$figures" "$output"' EXIT
for _ in $(seq "$runs"); do
    for name in remote_call remote_sequential remote_handshake; do
        for kind in plain:$plain encrypted:$encrypted; do
            MESH_BENCH_HOST=${kind#*:} "$bench" $name >"$output"
            sed -n "s/.*\"bench\":\"\([^\"]*\)\".*\"value\":\([^,]*\),.*/\1 ${kind%:*} \2/p" "$output" | tee -a "$figures"
        done
    done
done
echo "Medians:"
sort -k1,2 -k3g "$figures" | awk -v runs="$runs" '++seen[$1 $2] == int((runs + 1) / 2)'
