# Base for a site that accepts other sites: the primary or the standby.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../base
  - leafnodes.yaml
