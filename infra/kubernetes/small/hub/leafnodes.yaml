# Address for the other sites, over mutual TLS.
apiVersion: v1
kind: Service
metadata:
  name: leafnodes
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true # the NATS server connects the other sites even if a function is not ready
  selector: {app.kubernetes.io/name: auroramesh}
  ports:
    - {name: leafnodes, port: 7422, targetPort: leafnodes}
