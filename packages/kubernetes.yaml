# Three coordinators that share one ledger, three workers, and the page. All pods meet the Pod Security level `restricted`.
#
# Build the image (packages/Containerfile), push it to your registry, and put its name in the three places below. Then:
#
#   kubectl apply --filename kubernetes.yaml
#   kubectl wait --for condition=Ready --timeout 10m pod/coordinator-0
#   kubectl exec coordinator-0 -- sh /scripts/secret | kubectl create --filename -
#
# The last line makes the secret `quorate`, for which all other pods wait. Only a running coordinator can sign its tokens.
# They last ten years, and the coordinators' token gives the cluster's key. Any ready coordinator can make the secret again.
#
#   a job       kubectl exec coordinator-0 -- coordinator submit pi-digits
#   the page    kubectl port-forward service/page 7680, and the key after the `#` in: kubectl logs deployment/page
#   GPUs        kubectl apply --filename kubernetes-gpu.yaml
#
# A coordinator that lost its disk joins again by itself, once the other two are up. If two disks are lost, let the third
# coordinator continue alone, and the others join it: kubectl exec POD -- touch alone && kubectl delete pod POD
#
# To upgrade from a file with the secrets quorate-coordinators and quorate-workers, apply this one with a new image under a
# new tag, wait for `kubectl rollout status statefulset/coordinator`, make the secret as above, and delete those two.
# The volumes stay.

apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-scripts
data:
  secret: |
    set -eu
    coordinator probe --ready >&2
    addresses=$(echo coordinator-0.coordinators:7676 $OTHERS | tr ' ' ,)
    token() { coordinator token --address "$addresses" --expires 3650days "$@"; }
    coordinator=$(token --coordinator)
    worker=$(token --operator kubernetes)
    client=$(token --client --operator page)
    cat <<END
    apiVersion: v1
    kind: Secret
    metadata: { name: quorate }
    stringData: { coordinator: $coordinator, worker: $worker, client: $client }
    END
---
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
  # OTHERS below names all but the first.
  replicas: 3
  podManagementPolicy: Parallel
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
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise every mount opens the secret key to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: coordinator
          image: registry.example.org/quorate:0.6.0
          # A coordinator that has a ledger resumes, and one without joins. The first founds the cluster if there is no
          # secret, and only once each of OTHERS has answered that it has no ledger either.
          command:
            - sh
            - -c
            - |
              case $POD_IPS in *:*) export QUORATE_LISTEN='[::]:7676' ;; *) export QUORATE_LISTEN=0.0.0.0:7676 ;; esac
              start='--join-file /coordinators/token'
              if [ "$POD" = coordinator-0 ]; then start="$start --found-with $OTHERS"; fi
              if rm ~/alone 2>/dev/null; then coordinator recover --yes; fi
              exec coordinator serve --remove-after 1m $start
          env:
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: POD_IPS
              valueFrom: { fieldRef: { fieldPath: status.podIPs } }
            - { name: QUORATE_ADVERTISE, value: "$(POD).coordinators:7676" }
            - { name: OTHERS, value: "coordinator-1.coordinators:7676 coordinator-2.coordinators:7676" }
          ports:
            - { containerPort: 7676, protocol: UDP }
          # Waiting for the secret and copying the ledger may take any time.
          startupProbe:
            exec: { command: [coordinator, probe] }
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 1000000
          # It passes without a majority, and while the member catches up.
          livenessProbe:
            exec: { command: [coordinator, probe] }
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          # An update or a drain takes the next coordinator only when this one votes and has caught up.
          readinessProbe:
            exec: { command: [coordinator, probe, --ready] }
            periodSeconds: 5
            timeoutSeconds: 20
          resources:
            requests: { cpu: 100m, memory: 256Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /state }
            - { name: coordinators, mountPath: /coordinators }
            - { name: scripts, mountPath: /scripts }
      volumes:
        - name: coordinators
          secret:
            secretName: quorate
            optional: true
            items: [{ key: coordinator, path: token }]
        - name: scripts
          configMap: { name: quorate-scripts }
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          # Beyond the 20 GB that results may take (QUORATE_KEEP), the ledger grows up to QUORATE_KEEP_LEDGER, if that is set.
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
      # Workers on one machine share its faults, and could outvote a sound one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: quorate-worker }
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise every mount opens the secret key to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: worker
          image: registry.example.org/quorate:0.6.0
          # Reports name a worker by its node and the end of its pod's name, within the 64 bytes of a name.
          command: [sh, -c, 'exec worker --name "$(printf %.64s "${NODE}_${POD##*-}")" "$@"', worker]
          # Add --programs to run the programs that jobs supply.
          args: []
          env:
            - name: NODE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: QUORATE_JOIN
              valueFrom: { secretKeyRef: { name: quorate, key: worker } }
          # A worker writes this file when it is admitted, so an update with workers that cannot join keeps the old ones.
          # It needs no liveness probe: it exits when it fails, and the vote passes over a silent one.
          readinessProbe:
            exec: { command: [test, -e, /state/.local/state/quorate/worker/coordinators.json] }
            periodSeconds: 5
            timeoutSeconds: 15
          # Raise these for real work. A worker uses every core of its node unless the CPU has a limit, and takes only
          # tasks that fit its memory limit.
          resources:
            requests: { cpu: 200m, memory: 1Gi }
            limits: { memory: 4Gi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /state }
      volumes:
        # A new pod joins with a new key. The old one leaves the list after a minute, unless it was ever found wrong.
        - name: state
          emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: page
spec:
  selector: { app: quorate-page }
  ports:
    - { name: http, port: 7680, targetPort: http }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: page
spec:
  # Each pod makes its own access key, so there is only one.
  replicas: 1
  selector:
    matchLabels: { app: quorate-page }
  template:
    metadata:
      labels: { app: quorate-page }
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        # Otherwise every mount opens the secret key to the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: page
          image: registry.example.org/quorate:0.6.0
          # Add a --host for the name of your Ingress.
          command:
            - sh
            - -c
            - |-
              case $POD_IPS in *:*) any='[::]' ;; *) any=0.0.0.0 ;; esac
              exec quorate-gateway --listen "$any:7680" --host page --host "page.$NAMESPACE" --host "page.$NAMESPACE.svc" \
                --host "page.$NAMESPACE.svc.cluster.local"
          env:
            - name: QUORATE_COORDINATOR
              valueFrom: { secretKeyRef: { name: quorate, key: client } }
            - name: NAMESPACE
              valueFrom: { fieldRef: { fieldPath: metadata.namespace } }
            - name: POD_IPS
              valueFrom: { fieldRef: { fieldPath: status.podIPs } }
          ports:
            - { name: http, containerPort: 7680 }
          # Not /readyz: the page must stay reachable while no coordinator answers, because it says so.
          readinessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          livenessProbe:
            httpGet: { path: /healthz, port: http }
            periodSeconds: 20
            timeoutSeconds: 15
            failureThreshold: 6
          resources:
            requests: { cpu: 50m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /state }
      volumes:
        - name: state
          emptyDir: {}
