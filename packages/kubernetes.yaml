# Three coordinators that share one ledger, and workers.
#
# Build the image (packages/Containerfile), push it to your registry, and put its name in the two places below. Kubernetes cannot
# make the tokens, because a coordinator signs them: apply this file, and once coordinator-0 runs, type
#
#   kubectl create secret generic quorate-coordinators \
#       --from-literal=token="$(kubectl exec coordinator-0 -- coordinator token --coordinator)"
#
# The other two wait for that. When `kubectl exec coordinator-0 -- coordinator members` lists three, let the workers in:
#
#   kubectl create secret generic quorate-workers \
#       --from-literal=token="$(kubectl exec coordinator-0 -- coordinator token --operator kubernetes --expires 3650days)"
#
# Jobs can be sent from there, too: kubectl exec coordinator-0 -- coordinator submit pi-digits
#
# A coordinator that lost its disk joins again with a new token: delete the first secret, and make it by another coordinator.

apiVersion: v1
kind: Service
metadata:
  name: coordinators
spec:
  # Gives each coordinator a name of its own, also while it starts.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: quorate-coordinator }
  ports:
    - { name: quorate, port: 7676, protocol: UDP }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: coordinator
spec:
  serviceName: coordinators
  replicas: 3
  podManagementPolicy: Parallel
  # So that an update restarts the next one only when the last one has caught up.
  minReadySeconds: 30
  selector:
    matchLabels: { app: quorate-coordinator }
  template:
    metadata:
      labels: { app: quorate-coordinator }
    spec:
      # Two on one machine would be lost together.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: quorate-coordinator }
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise every mount opens the secret key to the group.
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: coordinator
          image: registry.example.org/quorate:0.3.0
          # A coordinator that has a ledger resumes. Otherwise the first one creates the group, and the others join.
          command:
            - sh
            - -c
            - |
              case $POD_IPS in *:*) export QUORATE_LISTEN='[::]:7676' ;; *) export QUORATE_LISTEN=0.0.0.0:7676 ;; esac
              token=/coordinators/token
              if [ -e ~/.local/state/quorate/coordinator/ledger.redb ] || { [ "$POD" = coordinator-0 ] && [ ! -e $token ]; }; then
                exec coordinator serve
              fi
              until [ -e $token ]; do sleep 1; done
              exec coordinator serve --join @$token
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IPS
              valueFrom: { fieldRef: { fieldPath: status.podIPs } }
            - { name: QUORATE_ADVERTISE, value: "$(POD).coordinators:7676" }
          ports:
            - { containerPort: 7676, protocol: UDP }
          volumeMounts:
            - { name: state, mountPath: /state }
            - { name: coordinators, mountPath: /coordinators }
      volumes:
        - name: coordinators
          secret: { secretName: quorate-coordinators, optional: true }
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Beyond the 20 GB that results may take (QUORATE_KEEP), the ledger grows.
          requests: { storage: 30Gi }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: coordinator
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { app: quorate-coordinator }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: worker
spec:
  replicas: 3
  selector:
    matchLabels: { app: quorate-worker }
  template:
    metadata:
      labels: { app: quorate-worker }
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise every mount opens the secret key to the group.
        fsGroupChangePolicy: OnRootMismatch
      containers:
        - name: worker
          image: registry.example.org/quorate:0.3.0
          command: [worker]
          env:
            - name: QUORATE_JOIN
              valueFrom: { secretKeyRef: { name: quorate-workers, key: token } }
          volumeMounts:
            - { name: state, mountPath: /state }
      volumes:
        # A worker that starts anew joins with a new key.
        - name: state
          emptyDir: {}
