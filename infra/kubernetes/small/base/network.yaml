# Service of the API, for an Ingress of the cluster.
apiVersion: v1
kind: Service
metadata:
  name: gateway
spec:
  selector: {app.kubernetes.io/name: auroramesh}
  ports:
    - {name: http, port: 8000, targetPort: http}
---
# Metrics have no sign-in, so only the namespace of Prometheus may read them. Probes of the kubelet are always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: auroramesh
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: auroramesh}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: http}
        - {port: leafnodes}
    - from:
        - namespaceSelector:
            matchLabels: {kubernetes.io/metadata.name: monitoring}
      ports:
        - {port: metrics}
