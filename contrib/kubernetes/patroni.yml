# The environment in statefulset.yaml adds the names, the addresses and the passwords.
kubernetes:
  labels: {app.kubernetes.io/name: tanist}
restapi:
  listen: 0.0.0.0:8008
  authentication: {username: admin}
watchdog:
  mode: "off" # a pod has none
bootstrap:
  initdb: [{encoding: UTF8}, data-checksums]
  dcs:
    failsafe_mode: true # the primary goes on while the API server is away
postgresql:
  listen: 0.0.0.0:5432
  data_dir: /var/lib/postgresql/pgdata
  authentication:
    superuser: {username: postgres}
    replication: {username: replicator}
  use_pg_rewind: true
  parameters:
    unix_socket_directories: /var/lib/postgresql/run
  pg_hba:
  - local all all peer
  - host all,replication all all scram-sha-256
