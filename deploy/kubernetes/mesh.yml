# A cluster of Mesh nodes in Kubernetes: one pod a node, named after its pod. The nodes find each other through their
# database (docs/reference/discovery.md). BEAM nodes join them with libcluster's Kubernetes.DNSSRV, the same names, and the
# flags -start_epmd false -erl_epmd_port 4370. They cannot encrypt with the cookie, so they need certificates or allow-plain.
#
#   kubectl create secret generic mesh --from-literal=cookie="$(openssl rand -hex 32)" \
#       --from-literal=http-token="$(openssl rand -hex 32)" --from-literal=jwt-key="$(openssl rand -hex 32)" \
#       --from-literal=store=postgresql://mesh:PASSWORD@db.example.com/mesh
#   kubectl apply -f deploy/kubernetes/mesh.yml
#
# It runs the image of `mesh new game --live` (docs/containers.md). Change the image in both places, and the modules,
# capabilities and origins in the ConfigMap. The names assume that the cluster's domain is cluster.local.
apiVersion: v1
kind: ConfigMap
metadata:
  name: mesh
  labels: {app: mesh}
data:
  # As `mesh check-config` reads it. What only Kubernetes knows is in the arguments of the container.
  mesh.yml: |
    cookie-file: /run/mesh/cookie
    no-epmd: true                 # one node a pod: all listen on this port
    port: 4370
    modules: [/modules/game.so]
    capabilities: [game]
    store: ${STORE_URL}           # PostgreSQL, through which the pods also find each other
    wait-for-store: true          # a pod that starts during an outage stays alive and not ready
    drain-ms: 15000
    http: 0.0.0.0:8080            # the private port: probes, and with the token calls, metrics and the dashboard
    http-token-file: /secret/http-token # read again when the secret changes
    public: 0.0.0.0:4000          # for browsers, whose tokens are signed with the key
    public-modules: ["game:Game"]
    public-origins: ["https://example.com"]
    jwt-key-file: /secret/jwt-key
    # These keep the node within the container's memory limit, for states of about 1 KB (docs/deploy.md#sizing).
    # An idle process is unloaded, and a module that saves no state then loses it.
    max-processes: 50000
    idle-timeout-ms: 10min
    max-sockets: 10000
    socket-total-queue-bytes: 128MiB
---
apiVersion: v1
kind: Service
metadata:
  name: mesh
  labels: {app: mesh}
spec:
  clusterIP: None                 # headless: DNS names the pods
  publishNotReadyAddresses: true  # commands and BEAM nodes also reach a pod that is not ready
  selector: {app: mesh}
  ports:
    - name: dist
      port: 4370
      targetPort: dist
---
# For your servers: http://mesh-http/call/... reaches any pod that is ready, which forwards the call if necessary.
apiVersion: v1
kind: Service
metadata:
  name: mesh-http
  labels: {app: mesh}
spec:
  selector: {app: mesh}
  ports:
    - name: http
      port: 80
      targetPort: http
---
# For browsers, through an ingress that terminates TLS and passes WebSockets on.
apiVersion: v1
kind: Service
metadata:
  name: mesh-public
  labels: {app: mesh}
spec:
  selector: {app: mesh}
  ports:
    - name: public
      port: 80
      targetPort: public
---
# For the dashboard, which is needed most when no pod is ready, as while the database is away. Send no calls here.
apiVersion: v1
kind: Service
metadata:
  name: mesh-dashboard
  labels: {app: mesh}
spec:
  publishNotReadyAddresses: true
  selector: {app: mesh}
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: mesh
  labels: {app: mesh}
spec:
  serviceName: mesh
  replicas: 3
  podManagementPolicy: Parallel   # nodes need no order among themselves; an update still goes one by one
  selector:
    matchLabels: {app: mesh}
  template:
    metadata:
      labels: {app: mesh}
      annotations:
        kubectl.kubernetes.io/default-container: mesh
        # For a Prometheus that looks for these. It shows the token; http-read-token-file is one for it alone.
        prometheus.io/scrape: "true"
        prometheus.io/port: "8080"
        prometheus.io/path: /metrics
    spec:
      restartPolicy: Always               # a handler that segfaults ends its node; Kubernetes never gives up on it
      terminationGracePeriodSeconds: 150  # more than preStop's sleep and timeout, plus five times drain-ms
      automountServiceAccountToken: false # a node asks nothing of the API
      enableServiceLinks: false           # their variables would begin with MESH_, like settings
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: mesh}
      initContainers:
        # A node takes its cookie only from a file that nobody but its owner can read; those of a volume belong to root
        # and are read through the group.
        - name: secrets
          image: game:1
          command: [install, -m, "0400", -t, /run/mesh, /secret/cookie]
          securityContext: &restricted
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: run, mountPath: /run/mesh}
      containers:
        - name: mesh
          image: game:1
          command: [mesh]
          args:
            - run
            - --config=/etc/mesh/mesh.yml
            - --name=$(NODE)
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: NODE # with the pod's name in the headless Service
              value: mesh@$(POD_NAME).mesh.$(POD_NAMESPACE).svc.cluster.local
            - name: STORE_URL
              valueFrom: {secretKeyRef: {name: mesh, key: store}}
            - name: MESH_CONFIG # these two let `kubectl exec POD -- mesh doctor` find the node
              value: /etc/mesh/mesh.yml
            - name: MESH_NAME
              value: $(NODE)
          ports:
            - {name: dist, containerPort: 4370}
            - {name: http, containerPort: 8080}
            - {name: public, containerPort: 4000}
          # /health is 200 only while the node serves, so it decides about traffic. It must never decide about restarts:
          # a database outage or a partition fails it on many pods at once. /live is 200 as long as the program answers.
          startupProbe:
            httpGet: {path: /live, port: http}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 30
          readinessProbe:
            httpGet: {path: /health, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe: # minutes: a node that is killed takes its processes with it
            httpGet: {path: /live, port: http}
            periodSeconds: 30
            timeoutSeconds: 5
            failureThreshold: 6
          # Services and ingresses drop a deleted pod only some seconds later, so it first serves on. Then everything
          # goes to the other nodes, while calls continue; the last pod ends all the same (--force). The SIGTERM behind
          # it would drain too, but is bounded by drain-ms.
          lifecycle:
            preStop:
              exec:
                command:
                  - sh
                  - -c
                  - 'sleep 10; exec mesh drain "$NODE" --force --config /etc/mesh/mesh.yml --timeout-ms 60000'
          resources: # no limit of cpu: a node has a worker for each core that it may use
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext: *restricted
          volumeMounts:
            - {name: config, mountPath: /etc/mesh, readOnly: true}
            - {name: run, mountPath: /run/mesh, readOnly: true}
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          configMap: {name: mesh}
        - name: secret
          secret:
            secretName: mesh
            defaultMode: 0440
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp # for commands such as mesh import
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: mesh
  labels: {app: mesh}
spec:
  maxUnavailable: 1 # its shards move before the next one goes
  selector:
    matchLabels: {app: mesh}
---
# Only nodes may reach the port of the cluster, even if the cookie leaks: BEAM nodes need the label, too. Both HTTP ports
# ask for tokens, and are open to all pods: Prometheus and the ingress are mostly in namespaces of their own. Probes
# always pass.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: mesh
  labels: {app: mesh}
spec:
  podSelector:
    matchLabels: {app: mesh}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app: mesh}
      ports:
        - {protocol: TCP, port: dist}
    - from:
        - namespaceSelector: {}
      ports:
        - {protocol: TCP, port: http}
        - {protocol: TCP, port: public}
