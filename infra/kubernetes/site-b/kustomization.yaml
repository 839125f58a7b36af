# Site B. docs/setup/kubernetes.md says what it needs first.
# Then: kubectl apply -k infra/kubernetes/site-b
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: site-b
resources:
  - ../base
labels:
  - pairs: {app.kubernetes.io/instance: site-b} # the label "site" of the targets in Prometheus
    fields:
      - {kind: Deployment, path: spec/template/metadata/labels, create: true}
images:
  - {name: auroramesh, newName: registry.example.org/auroramesh, newTag: 0.6.0} # the one that you have pushed
  - {name: nats, newName: nats, newTag: 2.15.4-alpine}
configMapGenerator:
  - name: auroramesh
    literals:
      - FEDERATION_SITE_ID=site-b
      - FEDERATION_SITE_NAME=Site B
      - FEDERATION_SITE_TIER=secondary
      - FEDERATION_PRIMARY=site-a
      - NATS_URL=tls://nats.site-b:4222
      - NATS_CA=/etc/auroramesh/ca.crt
      - NATS_NKEY=/etc/auroramesh/functions.nk
      - CERTIFICATE_FILES=/etc/auroramesh/site.crt,/etc/auroramesh/ca.crt
      - LOG_FORMAT=json
  - name: nats
    literals:
      - conf=nats-leaf.conf
replacements:
  - source: {kind: ConfigMap, name: auroramesh, fieldPath: data.FEDERATION_SITE_ID}
    targets:
      - select: {kind: ScaledObject}
        fieldPaths: [spec.triggers.0.metadata.query]
        options: {delimiter: '"', index: 1}
