# A cluster of three members with Kubernetes as its store. docs/kubernetes.md has the commands.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- rbac.yaml
- services.yaml
- statefulset.yaml
- disruption-budget.yaml
# A change of the file gives it a new name, which each pod gets when it is replaced. It must not
# have the cluster's labels: `patronictl remove` deletes all ConfigMaps that have them.
configMapGenerator:
- name: postgres-file
  files: [patroni.yml]
