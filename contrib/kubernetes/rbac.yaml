apiVersion: v1
kind: ServiceAccount
metadata:
  name: postgres
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: postgres
rules:
- apiGroups: [""]
  resources: [configmaps]
  verbs: [create, deletecollection, get, list, patch, watch]
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, patch, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: postgres
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: postgres}
subjects:
- {kind: ServiceAccount, name: postgres}
