apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [10.99.0.1]
clusterDomain: cluster.local
podLogsDir: /run/test/logs/pods
volumePluginDir: /var/lib/volume-plugins

# The machine stays as it is.
protectKernelDefaults: true
oomScoreAdj: 0
failCgroupV1: false
failSwapOn: false
makeIPTablesUtilChains: false

# No registry could replace an image, and no other machine take a pod.
imageGCHighThresholdPercent: 100
evictionHard: {memory.available: 1Mi}
