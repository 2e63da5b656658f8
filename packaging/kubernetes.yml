# Three nodes in Kubernetes, and two addresses for applications: main-primary and main-replicas. What to change, and how the cluster lives: docs/automation.md.
#   1. Build the image (packaging/Containerfile), and name it below where it says "image: patroni-raft".
#   2. kubectl create secret generic main --from-literal=raft="$(patroni-raft raft password)" \
#        --from-literal=superuser=A-SECRET --from-literal=replication=A-SECRET --from-literal=api=A-SECRET
#   3. kubectl apply --filename kubernetes.yml
# Nothing here asks the API of Kubernetes, so that the cluster goes on without it.
apiVersion: v1
kind: ConfigMap
metadata:
  name: main
  labels: {app: main}
data:
  # As on any other machine. Names and the paths of passwords are in the environment of the container, where the command line finds them too.
  main.yml: |
    restapi:
      listen: 0.0.0.0:8008
      authentication: {username: admin}
    raft:
      transport: http
      bind_addr: 0.0.0.0:8008
      data_dir: /var/lib/postgresql/raft
    bootstrap:
      dcs:
        synchronous_mode: quorum
        synchronous_mode_strict: auto
        postgresql:
          use_pg_rewind: true
      initdb:
        - data-checksums
        - encoding: UTF8
        - locale: C.UTF-8
    postgresql:
      listen: 0.0.0.0:5432
      data_dir: /var/lib/postgresql/data
      # There is no bin_dir, so the agent uses the PostgreSQL version of the image.
      authentication:
        superuser: {username: postgres}
        replication: {username: replicator}
      pg_hba:
        - local all all peer
        - host all all all scram-sha-256
        - host replication replicator all scram-sha-256
    # The first three form the group together. Who comes later (replicas: 5) is added by them.
    nodes:
      main-0: {raft: {self_addr: "main-0.main:8008"}}
      main-1: {raft: {self_addr: "main-1.main:8008"}}
      main-2: {raft: {self_addr: "main-2.main:8008"}}
      main-3: {raft: {self_addr: "main-3.main:8008", join_policy: auto, join: ["http://main-0.main:8008", "http://main-1.main:8008", "http://main-2.main:8008"]}}
      main-4: {raft: {self_addr: "main-4.main:8008", join_policy: auto, join: ["http://main-0.main:8008", "http://main-1.main:8008", "http://main-2.main:8008"]}}
---
# Gives every pod a name of its own, also before it is ready: the members look for each other by it.
apiVersion: v1
kind: Service
metadata:
  name: main
  labels: {app: main}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: main}
  ports:
    - {name: postgresql, port: 5432}
    - {name: api, port: 8008}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: main
  labels: {app: main}
spec:
  serviceName: main
  replicas: 3
  # None is ready before the group is there, and the group waits for all three.
  podManagementPolicy: Parallel
  # A rolling update ignores the PodDisruptionBudget: it would delete main-2 while main-0 is down, and the quorum would be lost.
  # After a change of the template, evict the pods one by one (docs/automation.md, "Update the image").
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app: main}
  template:
    metadata:
      labels: {app: main}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      # For the shutdown checkpoint.
      terminationGracePeriodSeconds: 300
      # The user postgres of the image.
      securityContext: {runAsNonRoot: true, runAsUser: 999, runAsGroup: 999, fsGroup: 999, fsGroupChangePolicy: OnRootMismatch}
      affinity:
        podAntiAffinity:
          # Two nodes on one machine would take the quorum with them.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: main}
      containers:
        - name: patroni-raft
          image: patroni-raft
          imagePullPolicy: IfNotPresent
          args: [run, /etc/patroni-raft/main.yml]
          env:
            - {name: PATRONI_SCOPE, value: main}
            - {name: PATRONI_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: PATRONI_RESTAPI_CONNECT_ADDRESS, value: "$(PATRONI_NAME).main:8008"}
            - {name: PATRONI_POSTGRESQL_CONNECT_ADDRESS, value: "$(PATRONI_NAME).main:5432"}
            - {name: PATRONI_RAFT_PASSWORD_FILE, value: /etc/patroni-raft-secrets/raft}
            - {name: PATRONI_RESTAPI_USERNAME, value: admin}
            - {name: PATRONI_RESTAPI_PASSWORD_FILE, value: /etc/patroni-raft-secrets/api}
            - {name: PATRONI_SUPERUSER_PASSWORD_FILE, value: /etc/patroni-raft-secrets/superuser}
            - {name: PATRONI_REPLICATION_PASSWORD_FILE, value: /etc/patroni-raft-secrets/replication}
          ports:
            - {name: postgresql, containerPort: 5432}
            - {name: api, containerPort: 8008}
          # Ready is the primary, and every replica that streams within maximum_lag_on_failover.
          readinessProbe:
            httpGet: {path: /readiness, port: api}
            periodSeconds: 3
            timeoutSeconds: 3
          # An agent that hangs is started again. Its PostgreSQL does not wait for that: the guard ends it with the lease.
          livenessProbe:
            httpGet: {path: /liveness, port: api}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
            # Who hangs makes no checkpoint.
            terminationGracePeriodSeconds: 30
          # Until a node is a member of the group its API does not answer.
          startupProbe:
            httpGet: {path: /liveness, port: api}
            periodSeconds: 2
            failureThreshold: 300
          resources:
            requests: {cpu: 500m, memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: data, mountPath: /var/lib/postgresql}
            - {name: configuration, mountPath: /etc/patroni-raft, readOnly: true}
            # Files, so that a reload can change a password. With subPath, Kubernetes would never update them.
            - {name: secrets, mountPath: /etc/patroni-raft-secrets, readOnly: true}
            - {name: shared-memory, mountPath: /dev/shm}
      volumes:
        - name: configuration
          configMap: {name: main}
        - name: secrets
          secret: {secretName: main}
        # Parallel queries take more than the 64 MiB that a container has. Counts as memory of the container.
        - name: shared-memory
          emptyDir: {medium: Memory, sizeLimit: 512Mi}
  # Data and Raft log on one volume: together they are the node.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
---
# Limits evictions (kubectl drain) to one pod at a time. It does not limit kubectl delete pod.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: main
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: main}
---
# HAProxy asks every agent who is the primary. Applications whose driver knows several hosts need none of what follows: docs/automation.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: main-proxy
  labels: {app: main-proxy}
data:
  haproxy.cfg: |
    global
        maxconn 1000

    # Pods get new addresses.
    resolvers kubernetes
        parse-resolv-conf
        accepted_payload_size 8192
        timeout resolve 1s
        timeout retry 500ms
        hold valid 1s
        # Without an answer the last one holds: a cluster outlives its name server.
        hold timeout 1d
        hold refused 1d
        hold other 1d

    defaults
        mode tcp
        timeout connect 2s
        timeout client 30m
        timeout server 30m
        timeout check 2s
        retries 2

    frontend writers
        bind *:5000
        default_backend primary

    frontend readers
        bind *:5001
        default_backend replicas

    backend primary
        option httpchk
        http-check send meth OPTIONS uri /primary
        http-check expect status 200
        option redispatch 1
        default-server inter 500ms fastinter 100ms downinter 50ms fall 2 rise 1 on-marked-down shutdown-sessions
        server-template main 7 "main.${NAMESPACE}.svc.cluster.local:5432" check port 8008 resolvers kubernetes init-addr none

    backend replicas
        balance roundrobin
        option httpchk
        http-check send meth OPTIONS uri /replica?lag=16MB
        http-check expect status 200
        default-server inter 2s fastinter 500ms fall 2 rise 1 on-marked-down shutdown-sessions
        server-template main 7 "main.${NAMESPACE}.svc.cluster.local:5432" check port 8008 resolvers kubernetes init-addr none
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: main-proxy
  labels: {app: main-proxy}
spec:
  replicas: 2
  selector:
    matchLabels: {app: main-proxy}
  template:
    metadata:
      labels: {app: main-proxy}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 1
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: main-proxy}
      containers:
        - name: haproxy
          image: docker.io/library/haproxy:lts
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
          ports:
            - {name: primary, containerPort: 5000}
            - {name: replicas, containerPort: 5001}
          readinessProbe:
            tcpSocket: {port: primary}
          resources:
            requests: {cpu: 100m, memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
          volumeMounts:
            - {name: configuration, mountPath: /usr/local/etc/haproxy, readOnly: true}
      volumes:
        - name: configuration
          configMap: {name: main-proxy}
---
apiVersion: v1
kind: Service
metadata:
  name: main-primary
  labels: {app: main-proxy}
spec:
  selector: {app: main-proxy}
  ports:
    - {name: postgresql, port: 5432, targetPort: primary}
---
apiVersion: v1
kind: Service
metadata:
  name: main-replicas
  labels: {app: main-proxy}
spec:
  selector: {app: main-proxy}
  ports:
    - {name: postgresql, port: 5432, targetPort: replicas}
