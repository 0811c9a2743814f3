# nginx as the service @web of a cluster, with Kith beside it in each pod. deploy/README.md has the commands that create
# the image and the secret web-invitation.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: {app: web}
spec:
  replicas: 2
  # Callers learn of a new pod before an old one stops.
  minReadySeconds: 5
  strategy:
    rollingUpdate: {maxUnavailable: 0}
  selector:
    matchLabels: {app: web}
  template:
    metadata:
      labels: {app: web}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: web
          image: nginxinc/nginx-unprivileged:1.30
          readinessProbe:
            httpGet: {path: /, port: 8080}
            periodSeconds: 5
          # Kith leaves the cluster first. Then nginx finishes its requests, and closes idle connections.
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
        - name: kith
          image: kith:0.10.0
          env:
            - name: KITH_INVITATION
              valueFrom:
                secretKeyRef: {name: web-invitation, key: KITH_INVITATION}
            - {name: KITH_SERVE, value: '[{"port": 80, "name": "web", "address": "127.0.0.1:8080"}]'}
            # The sleep above and the longest request. Kith needs up to 3.5 s more, within the grace period.
            - {name: KITH_DRAIN_TIMEOUT, value: "25000"}
            # Messages may take 256 MiB, which the garbage collector would let grow to 567 MiB. This keeps the peak at 374.
            - {name: GOMEMLIMIT, value: 350MiB}
          terminationMessagePolicy: FallbackToLogsOnError
          readinessProbe:
            exec: {command: [kith, health]}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: identity, mountPath: /etc/kith}
            - {name: run, mountPath: /run}
      volumes:
        - name: identity
          emptyDir: {}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 16Mi}
