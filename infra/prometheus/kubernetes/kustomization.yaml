# Monitoring of all sites in a cluster with the Prometheus Operator: kubectl apply -k infra/prometheus/kubernetes
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: monitoring
resources:
  - podmonitor.yaml
  - rules.yaml
  - ../../grafana
labels:
  # By default, kube-prometheus-stack reads only monitors and rules with the name of its Helm release in this label.
  - pairs: {release: kube-prometheus-stack}
