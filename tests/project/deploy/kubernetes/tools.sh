#!/bin/sh
# Downloads the programs of a cluster into FOLDER/bin and FOLDER/cni, and installs nothing. Kubernetes, etcd and CoreDNS
# come from conda-forge; containerd, runc and the network plugins from Debian 12. FOLDER appears only when complete.
#
#   tools.sh FOLDER KUBERNETES-VERSION
set -eu
sources=$(cd "$(dirname "$0")/../../../.." && pwd)
work=$(mktemp -d "$1.XXXXXX")
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM

echo "-- Downloading Kubernetes $2"
micromamba create --quiet --yes --prefix "$work/conda" --override-channels -c conda-forge \
    "kubernetes-server=$2" "kubernetes-node=$2" "kubernetes-client=$2" etcd coredns
"$sources/scripts/test/unpack.sh" bookworm "$work/debian" containerd runc containernetworking-plugins >/dev/null

cd "$work"
mkdir -p tools/bin tools/cni
for program in kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl etcd coredns; do
    mv "conda/bin/$program" tools/bin
done
mv debian/usr/bin/containerd debian/usr/bin/containerd-shim-runc-v2 debian/usr/bin/ctr debian/usr/sbin/runc tools/bin
mv debian/usr/lib/cni/bridge debian/usr/lib/cni/host-local debian/usr/lib/cni/loopback tools/cni
mv -T tools "$1"
