#!/bin/sh
# Starts Kubernetes within the confinement of confine.sh, and runs main.py on it. The daemons end with the namespaces.
#
#   cluster.sh SCENARIOS
set -eu
config=/run/test/deploy/kubernetes/config logs=/run/test/logs address=10.99.0.1
export HOME=/run/test/home KUBECONFIG=/run/test/home/kubeconfig PATH="/run/test/tools/bin:$PATH"
mkdir $HOME
cd $HOME

# start DAEMON ARGUMENT…
start() {
    "$@" >"$logs/$1.log" 2>&1 &
}

# await COMMAND…: repeats it until it succeeds, for five minutes.
await() {
    late=$(($(date +%s) + 300))
    until "$@" >out 2>&1; do
        [ "$(date +%s)" -lt "$late" ] || {
            echo "FAIL: the cluster does not start: $*: $(cat out)" >&2
            exit 1
        }
        sleep 1
    done
}

# One key and one token serve all parts of the cluster.
make_credentials() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=machine \
        -addext "subjectAltName=IP:$address" -keyout key.pem -out cert.pem 2>"$logs/openssl.log"
    token=$(openssl rand -hex 16)
    echo "$token,admin,admin,system:masters" >tokens
    sed "s/TOKEN/$token/" $config/kubeconfig.yml >$KUBECONFIG
}

echo "-- Starting $(kubelet --version)"
make_credentials
start etcd --data-dir /var/lib/etcd
start containerd --config $config/containerd.toml
start kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address $address --bind-address $address \
    --token-auth-file tokens --tls-cert-file cert.pem --tls-private-key-file key.pem \
    --service-account-issuer machine --service-account-key-file cert.pem --service-account-signing-key-file key.pem \
    --service-cluster-ip-range 10.96.0.0/24 --kubelet-preferred-address-types InternalIP
for image in /run/test/images/*.tar; do await ctr --namespace k8s.io images import "$image"; done
await kubectl get --raw /readyz

start kube-controller-manager --kubeconfig $KUBECONFIG --leader-elect=false --secure-port 0 \
    --flex-volume-plugin-dir /var/lib/volume-plugins
start kube-scheduler --kubeconfig $KUBECONFIG --leader-elect=false --secure-port 0
start kubelet --kubeconfig $KUBECONFIG --config $config/kubelet.yml --node-ip $address
await kubectl wait --for condition=Ready node/machine

# The zeros leave the machine's settings as they are.
start kube-proxy --kubeconfig $KUBECONFIG --proxy-mode nftables --oom-score-adj 0 --conntrack-max-per-core 0 \
    --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0
start coredns -conf $config/Corefile
start kubectl proxy --port 8001
await getent hosts kubernetes.default.svc.cluster.local
await kubectl --server http://127.0.0.1:8001 get --raw /readyz

PYTHONPATH=/run/test/deploy exec python3 -B -u /run/test/deploy/kubernetes/main.py "$1"
