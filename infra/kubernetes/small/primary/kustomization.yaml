# The primary, in one pod. Replace berlin with the ID of your site, and follow docs/setup/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: berlin
resources:
  - ../hub
labels:
  - pairs: {app.kubernetes.io/instance: berlin} # the label "site" of the target in Prometheus
    fields:
      - {kind: StatefulSet, path: spec/template/metadata/labels, create: true}
configMapGenerator:
  - name: auroramesh
    behavior: merge
    literals:
      - FEDERATION_SITE_ID=berlin
patches:
  # The primary has no invitation. It starts as a single site, in which you run `auroramesh init`.
  - target: {kind: StatefulSet}
    patch: '[{"op": "remove", "path": "/spec/template/spec/initContainers"}]'
