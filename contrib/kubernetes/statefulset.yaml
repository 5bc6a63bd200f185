apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: postgres
spec:
  replicas: 3
  serviceName: postgres-members
  # After all pods were lost, the first one may be unable to lead, and would hold up the others.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update deletes the leader's pod even if no other member is ready. So
  # pods are replaced by evictions, which the disruption budget holds back: docs/kubernetes.md.
  updateStrategy:
    type: OnDelete
    rollingUpdate: null # removes the default from a StatefulSet that exists
  selector:
    matchLabels: {app.kubernetes.io/name: tanist, cluster-name: postgres}
  template:
    metadata:
      labels: {app.kubernetes.io/name: tanist, cluster-name: postgres}
    spec:
      serviceAccountName: postgres
      enableServiceLinks: false
      # A leader makes a checkpoint and hands over. After this time it is killed.
      terminationGracePeriodSeconds: 600
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app.kubernetes.io/name: tanist, cluster-name: postgres}
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: postgres
        image: tanist # built from the Dockerfile; your kustomization names its registry
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        ports:
        - {name: postgresql, containerPort: 5432}
        - {name: api, containerPort: 8008}
        env:
        - name: PATRONI_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: PATRONI_SCOPE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['cluster-name']"}}
        - name: PATRONI_KUBERNETES_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        # Addresses, not names: failsafe mode must work while the cluster's DNS does not.
        - name: POD_IP
          valueFrom: {fieldRef: {fieldPath: status.podIP}}
        - name: PATRONI_POSTGRESQL_CONNECT_ADDRESS
          value: $(POD_IP):5432
        - name: PATRONI_RESTAPI_CONNECT_ADDRESS
          value: $(POD_IP):8008
        - name: PATRONI_SUPERUSER_PASSWORD
          valueFrom: {secretKeyRef: {name: postgres-passwords, key: superuser}}
        - name: PATRONI_REPLICATION_PASSWORD
          valueFrom: {secretKeyRef: {name: postgres-passwords, key: replication}}
        - name: PATRONI_RESTAPI_PASSWORD
          valueFrom: {secretKeyRef: {name: postgres-passwords, key: restapi}}
        # Optional, because a cluster that runs without it gets it in two steps: docs/security.md.
        - name: PATRONI_TLS_SECRET
          valueFrom: {secretKeyRef: {name: postgres-passwords, key: tls, optional: true}}
        # Unlike /readiness, it keeps the standbys in their Service while there is no leader.
        readinessProbe:
          httpGet: {path: "/read-only?lag=1MB", port: api}
          periodSeconds: 2
          timeoutSeconds: 2
          failureThreshold: 3
        # It depends neither on the API server nor on PostgreSQL.
        livenessProbe:
          httpGet: {path: /liveness, port: api}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        resources:
          requests: {cpu: 500m, memory: 1Gi}
        volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql}
        - {name: file, mountPath: /etc/patroni, readOnly: true}
        - {name: shared-memory, mountPath: /dev/shm}
      volumes:
      - name: file
        configMap: {name: postgres-file}
      - name: shared-memory
        emptyDir: {medium: Memory, sizeLimit: 256Mi}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 10Gi}
