# The members set the label role on their pods.
apiVersion: v1
kind: Service
metadata:
  name: postgres
spec:
  selector: {app.kubernetes.io/name: tanist, cluster-name: postgres, role: primary}
  ports:
  - {name: postgresql, port: 5432, targetPort: postgresql}
---
apiVersion: v1
kind: Service
metadata:
  name: postgres-replicas
spec:
  selector: {app.kubernetes.io/name: tanist, cluster-name: postgres, role: replica}
  ports:
  - {name: postgresql, port: 5432, targetPort: postgresql}
---
# Gives each pod a name in the DNS.
apiVersion: v1
kind: Service
metadata:
  name: postgres-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: tanist, cluster-name: postgres}
  ports:
  - {name: postgresql, port: 5432, targetPort: postgresql}
  - {name: api, port: 8008, targetPort: api}
