# {{nodes}} etcd servers on different machines. Clients use etcd:2379 in the same namespace.

apiVersion: v1
kind: Service
metadata: { name: etcd }
spec:
  selector: { app: etcd }
  ports: [{ name: client, port: 2379 }]
---
# Gives every server a name that the others can look up before it is ready.
apiVersion: v1
kind: Service
metadata: { name: etcd-peers }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: etcd }
  ports: [{ name: peer, port: 2380 }]
---
# Maintenance of machines stops no majority, unless there are fewer than three servers.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: etcd }
spec:
  maxUnavailable: {{spare}}
  selector: { matchLabels: { app: etcd } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: etcd }
spec:
  serviceName: etcd-peers
  replicas: {{nodes}}
  podManagementPolicy: Parallel
  selector: { matchLabels: { app: etcd } }
  template:
    metadata: { labels: { app: etcd } }
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: etcd } }
      securityContext:
        { runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000, seccompProfile: { type: RuntimeDefault } }
      containers:
        - name: etcd
          image: {{image}}
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
          command:
            - etcd
            {{flags}}
          ports: [{ name: client, containerPort: 2379 }, { name: peer, containerPort: 2380 }]
          # A server with a full database is ready: its clients can still read and delete.
          readinessProbe: { httpGet: { path: /readyz, port: {{probePort}} }, periodSeconds: 5 }
          resources: { requests: { cpu: 250m, memory: 512Mi } }
          securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: [ALL] } }
          volumeMounts:
            - { name: data, mountPath: /var/lib/etcd-production }
            {{mounts}}
      {{volumes}}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 20Gi } }
