# yaml-language-server: $schema=schema.json
# A member's file, to be copied to /etc/patroni/patroni.yml (mode 0600, owner postgres).
# `tanist init` writes one with your addresses and random passwords instead.
# /usr/share/doc/tanist/docs/reference/keys.md has every key. Check the result: tanist --validate-config FILE

scope: batman # the cluster
name: node1   # this member

restapi:
  listen: 10.0.0.1:8008
  connect_address: 10.0.0.1:8008
  authentication:
    username: admin
    password: # choose one, the same on all members

# The agents run the DCS (etcd) themselves. For an external one, replace this section:
#   etcd3: {hosts: [10.0.0.7:2379, 10.0.0.8:2379, 10.0.0.9:2379]}
embedetcd:
  data_dir: /var/lib/postgresql/etcd
  peer_listen: 10.0.0.1:2380
  initial_cluster:
    node1: 10.0.0.1:2380
    node2: 10.0.0.2:2380
    node3: 10.0.0.3:2380

# Read only when the cluster is created. Later, use `tanistctl edit-config`.
bootstrap:
  initdb: [{encoding: UTF8}, data-checksums]
  dcs:
    ttl: 30 # seconds until a lost leader is replaced
    loop_wait: 10
    retry_timeout: 10
    postgresql:
      use_pg_rewind: true # a lost leader that comes back becomes a standby
      pg_hba:
      - local all all peer
      - host all,replication all 10.0.0.0/24 scram-sha-256

postgresql:
  listen: 10.0.0.1:5432
  connect_address: 10.0.0.1:5432
  data_dir: /var/lib/postgresql/batman
  authentication:
    superuser:
      username: postgres
      password: # choose one, the same on all members
    replication:
      username: replicator
      password: # choose one, the same on all members
