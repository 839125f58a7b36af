# Base for a site in one pod. An overlay such as ../secondary sets the site ID.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - site.yaml
  - network.yaml
images:
  - {name: auroramesh, newName: registry.example.org/auroramesh, newTag: 0.6.0} # the one that you have pushed
configMapGenerator:
  - name: auroramesh
    literals: # the tier and the primary are in site.env on the volume, because they can change
      - AURORAMESH_DIR=/var/lib/auroramesh/site # the top directory of a volume belongs to root
      - HTTP_LISTEN=0.0.0.0:8000
      - HTTP_AUTH=required
      - METRICS_LISTEN=0.0.0.0:9100
      - LOG_FORMAT=json
