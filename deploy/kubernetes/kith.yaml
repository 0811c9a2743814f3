# Three members of a cluster, kith-0 to kith-2. deploy/README.md has the commands that create the image and
# the secrets kith-invitation and kith-dash.
apiVersion: v1
kind: ConfigMap
metadata:
  name: kith
  labels: {app: kith}
data:
  kith.json: |
    {
      "ca_cert_file": "/var/lib/kith/ca.pem",
      "cert_file": "/var/lib/kith/node.crt",
      "key_file": "/var/lib/kith/node.key",
      "local_host": "0.0.0.0:24080",
      "seeds": ["kith-0.kith:24080", "kith-1.kith:24080", "kith-2.kith:24080"],
      "state_file": "/var/lib/kith/state",
      "access_log": "/var/lib/kith/access.log",
      "dash": "0.0.0.0:24081",
      "dash_token_file": "token"
    }
---
apiVersion: v1
kind: Service
metadata:
  name: kith
  labels: {app: kith}
spec:
  clusterIP: None
  # Members find each other through this service before they are ready.
  publishNotReadyAddresses: true
  selector: {app: kith}
  ports:
    - {name: kith, port: 24080, protocol: TCP}
    - {name: kith-udp, port: 24080, protocol: UDP}
    - {name: dash, port: 24081, protocol: TCP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: kith
  labels: {app: kith}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: kith}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: kith
  labels: {app: kith}
spec:
  serviceName: kith
  replicas: 3
  # One after the other, the first would wait for a seed that is not started before it is ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: kith}
  template:
    metadata:
      labels: {app: kith}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: kith}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Otherwise each start would make the key readable for the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kith
          image: kith:0.10.0
          args: [up, -c, kith.json]
          workingDir: /etc/kith
          env:
            - name: KITH_INVITATION
              valueFrom:
                secretKeyRef: {name: kith-invitation, key: KITH_INVITATION}
            - name: KITH_INVITATION_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            # Messages may take 256 MiB, which the garbage collector would let grow to 567 MiB. This keeps the peak at 374.
            - {name: GOMEMLIMIT, value: 350MiB}
          ports:
            - {name: kith, containerPort: 24080, protocol: TCP}
            - {name: kith-udp, containerPort: 24080, protocol: UDP}
            - {name: dash, containerPort: 24081, protocol: TCP}
          # kubectl describe pod then shows why the node has not started.
          terminationMessagePolicy: FallbackToLogsOnError
          # The node does not listen while it waits for a certificate.
          startupProbe:
            httpGet: {path: /livez, port: dash}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: dash}
          readinessProbe:
            httpGet: {path: /readyz, port: dash}
            periodSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /etc/kith, readOnly: true}
            - {name: state, mountPath: /var/lib/kith}
            - {name: run, mountPath: /run}
      volumes:
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: kith}
              - secret: {name: kith-dash}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
  # for the key, the certificates, the state file and the access log
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 64Mi}
