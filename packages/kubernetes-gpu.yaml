# Workers with one GPU each, for the cluster of kubernetes.yaml. Put your image's name below, and apply this file after that
# one. `kubectl scale deployment/worker --replicas 0` leaves only these workers.
#
# The nodes need their maker's device plugin. This file was tried with lavapipe only, and on no real GPU.
#
#   NVIDIA       as it stands; add `runtimeClassName: nvidia` if that is not the nodes' default runtime
#   AMD, Intel   write amd.com/gpu or gpu.intel.com/i915 for nvidia.com/gpu, in both places. The pod's user must be able to
#                open /dev/dri: add the number of the nodes' group `render` as `supplementalGroups`, or set the container
#                runtime's device_ownership_from_security_context

apiVersion: apps/v1
kind: Deployment
metadata:
  name: gpu-worker
spec:
  replicas: 3
  strategy:
    # A new pod needs the GPU of the pod that it replaces.
    rollingUpdate: { maxSurge: 0, maxUnavailable: 1 }
  selector:
    matchLabels: { app: quorate-gpu-worker }
  template:
    metadata:
      labels: { app: quorate-gpu-worker }
    spec:
      tolerations:
        - { key: nvidia.com/gpu, operator: Exists, effect: NoSchedule }
      # Workers on one machine share its faults, and could outvote a sound one.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: { app: quorate-gpu-worker }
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
          args: [--gpu]
          env:
            - name: NODE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: POD
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: QUORATE_JOIN
              valueFrom: { secretKeyRef: { name: quorate, key: worker } }
            # Hides lavapipe, so that a worker that cannot reach its GPU fails, and does not imitate one on the CPU.
            # To try this file without a GPU: kubectl set env deployment/gpu-worker VK_LOADER_DRIVERS_DISABLE-
            - { name: VK_LOADER_DRIVERS_DISABLE, value: "*lvp*" }
          readinessProbe:
            exec: { command: [test, -e, /state/.local/state/quorate/worker/coordinators.json] }
            periodSeconds: 5
            timeoutSeconds: 15
          resources:
            requests: { cpu: 200m, memory: 1Gi }
            limits: { memory: 4Gi, nvidia.com/gpu: 1 }
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: state, mountPath: /state }
      volumes:
        - name: state
          emptyDir: {}
