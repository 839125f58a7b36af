# A whole site: `auroramesh serve` contains the NATS server and all functions. The volume has its keys and its data.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: auroramesh
spec:
  serviceName: gateway
  replicas: 1 # a second pod would be another site with the same ID
  selector:
    matchLabels: {app.kubernetes.io/name: auroramesh}
  template:
    metadata:
      labels: {app.kubernetes.io/name: auroramesh}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9100", kubectl.kubernetes.io/default-container: serve}
    spec:
      terminationGracePeriodSeconds: 75 # running calls finish within 10 s, and then the NATS server stops
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch # otherwise each start gives the group access to the keys
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: join
          image: auroramesh
          args: [join, --once, /invitation/token]
          envFrom:
            - configMapRef: {name: auroramesh}
            - secretRef: {name: auroramesh-settings, optional: true}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/auroramesh}
            - {name: tmp, mountPath: /tmp}
            - {name: invitation, mountPath: /invitation, readOnly: true}
      containers:
        - name: serve
          image: auroramesh
          args: [serve]
          envFrom:
            - configMapRef: {name: auroramesh}
            - secretRef: {name: auroramesh-settings, optional: true}
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/auroramesh}
            - {name: tmp, mountPath: /tmp}
          ports:
            - {name: http, containerPort: 8000}
            - {name: leafnodes, containerPort: 7422}
            - {name: metrics, containerPort: 9100}
          startupProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 2
            failureThreshold: 900 # the port opens after the migration of the database
          livenessProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
          readinessProbe: # of the gateway only, so that the console can show the fault of another function
            httpGet: {path: /health/ready, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
      volumes:
        - name: tmp
          emptyDir: {}
        - name: invitation
          secret:
            secretName: auroramesh-invitation
            defaultMode: 0440
            optional: true # a site that has joined does not need it
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 20Gi}}
