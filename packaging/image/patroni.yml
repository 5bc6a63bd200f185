# The image's configuration. The environment adds the names, the addresses, the passwords and the
# store, as compose.yaml shows. All that is written is on the volume /var/lib/postgresql.
restapi:
  listen: 0.0.0.0:8008
bootstrap:
  initdb: [{encoding: UTF8}, data-checksums]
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
