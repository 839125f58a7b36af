# A secondary site, in one pod. Replace paris with the ID of your site, and follow docs/setup/kubernetes.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: paris
resources:
  - ../base
labels:
  - pairs: {app.kubernetes.io/instance: paris} # the label "site" of the target in Prometheus
    fields:
      - {kind: StatefulSet, path: spec/template/metadata/labels, create: true}
configMapGenerator:
  - name: auroramesh
    behavior: merge
    literals:
      - FEDERATION_SITE_ID=paris
