apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: postgres
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: tanist, cluster-name: postgres}
