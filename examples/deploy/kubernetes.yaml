# Two runners for the releases of the function owner, in the namespace of site-a:
#
#   kubectl -n site-a create secret generic function-owner --from-file=owner.json
#   kubectl -n site-a apply -f kubernetes.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: function-owner
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: function-owner}
  template:
    metadata:
      labels: {app.kubernetes.io/name: function-owner}
    spec:
      automountServiceAccountToken: false
      shareProcessNamespace: true # removes the ended children of a killed program
      securityContext:
        runAsNonRoot: true
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: owner
          image: runner:dev # see Dockerfile
          args: [owner]
          env:
            - {name: AURORAMESH_FUNCTION_CREDS, value: /credentials/owner.json}
            - {name: AURORAMESH_FUNCTION_URL, value: "tls://nats.site-a:4222"}
          resources:
            requests: {cpu: 20m, memory: 64Mi}
            limits: {memory: 256Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: credentials, mountPath: /credentials, readOnly: true}
            - {name: releases, mountPath: /tmp}
      volumes:
        - name: releases
          emptyDir: {sizeLimit: 256Mi}
        - name: credentials
          secret: {secretName: function-owner, defaultMode: 0440}
---
# The policy of the site admits only its built-in functions to the NATS server.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: nats-from-function-owner
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: nats, app.kubernetes.io/part-of: auroramesh}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: function-owner}
      ports:
        - {port: client}
