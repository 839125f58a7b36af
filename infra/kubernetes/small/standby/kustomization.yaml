# The standby, in one pod. Replace london with the ID of your site, and follow docs/setup/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: london
resources:
  - ../hub
labels:
  - pairs: {app.kubernetes.io/instance: london} # the label "site" of the target in Prometheus
    fields:
      - {kind: StatefulSet, path: spec/template/metadata/labels, create: true}
configMapGenerator:
  - name: auroramesh
    behavior: merge
    literals:
      - FEDERATION_SITE_ID=london
