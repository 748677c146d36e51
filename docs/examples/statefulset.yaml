# A replica set of three. See docs/containers.md.
#
#   kubectl create secret generic shop --from-literal=secret=$(openssl rand -hex 32) \
#       --from-literal=password=change-me
#   kubectl apply -f statefulset.yaml
#
# Applications connect to redis://:PASSWORD@shop:6379.
apiVersion: v1
kind: Service
metadata: {name: shop}
spec:
  selector: {app: shop}
  ports: [{name: redis, port: 6379}]  # replica-set-port
---
apiVersion: v1
kind: Service
metadata: {name: shop-members}
spec:
  clusterIP: None
  publishNotReadyAddresses: true  # members must find each other to become ready
  selector: {app: shop}
  ports: [{name: bus, port: 17379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: shop}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: shop}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shop}
spec:
  serviceName: shop-members
  replicas: 3
  podManagementPolicy: Parallel  # no member is ready alone
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 120
      securityContext: {runAsUser: 737, runAsGroup: 737, fsGroup: 737}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app: shop}
      containers:
        - name: syntropy
          image: syntropy  # where you have pushed it
          args:
            - --replica-set
            - "shop"
            - --replica-set-port
            - "6379"
            - --seeds
            - "shop-0.shop-members,shop-1.shop-members,shop-2.shop-members"
            - --cluster-secret-file
            - "/run/shop/secret"
            - --requirepass
            - "$(PASSWORD)"
            - --probe-port
            - "8380"
          env:
            - name: PASSWORD
              valueFrom:
                secretKeyRef: {name: shop, key: password}
          livenessProbe:
            httpGet: {path: /livez, port: 8380}
          readinessProbe:
            httpGet: {path: /readyz, port: 8380}
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /var/lib/syntropy}
            - {name: secret, mountPath: /run/shop, readOnly: true}
      volumes:
        - name: secret
          secret: {secretName: shop, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
