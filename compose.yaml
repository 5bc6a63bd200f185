# Three members on the embedded etcd, on one machine: for trials.
# docs/reference/install.md has the commands.
x-member: &member
  build: .
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  shm_size: 256mb
  restart: unless-stopped
  # A leader makes a checkpoint and hands over. After this time it is killed.
  stop_grace_period: 10m
  healthcheck:
    test: [CMD, pg_isready, --quiet]
    interval: 10s

x-cluster: &cluster
  PATRONI_SCOPE: batman
  PATRONI_SUPERUSER_PASSWORD: ${SUPERUSER_PASSWORD:?set it in .env}
  PATRONI_REPLICATION_PASSWORD: ${REPLICATION_PASSWORD:?set it in .env}
  PATRONI_TLS_SECRET: ${TLS_SECRET:?set it in .env}
  PATRONI_RESTAPI_USERNAME: admin
  PATRONI_RESTAPI_PASSWORD: ${RESTAPI_PASSWORD:?set it in .env}
  PATRONI_EMBEDETCD_DATA_DIR: /var/lib/postgresql/etcd
  PATRONI_EMBEDETCD_PEER_LISTEN: 0.0.0.0:2380
  PATRONI_EMBEDETCD_INITIAL_CLUSTER: "node1: node1:2380, node2: node2:2380, node3: node3:2380"

services:
  node1:
    <<: *member
    hostname: node1
    volumes: ["node1:/var/lib/postgresql"]
    ports: ["127.0.0.1:5433:5432"]
    environment:
      <<: *cluster
      PATRONI_NAME: node1
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: node1:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: node1:8008
      PATRONI_EMBEDETCD_PEER_ADVERTISE: node1:2380
      PATRONI_EMBEDETCD_CLIENT_ADVERTISE: node1:2379
  node2:
    <<: *member
    hostname: node2
    volumes: ["node2:/var/lib/postgresql"]
    ports: ["127.0.0.1:5434:5432"]
    environment:
      <<: *cluster
      PATRONI_NAME: node2
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: node2:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: node2:8008
      PATRONI_EMBEDETCD_PEER_ADVERTISE: node2:2380
      PATRONI_EMBEDETCD_CLIENT_ADVERTISE: node2:2379
  node3:
    <<: *member
    hostname: node3
    volumes: ["node3:/var/lib/postgresql"]
    ports: ["127.0.0.1:5435:5432"]
    environment:
      <<: *cluster
      PATRONI_NAME: node3
      PATRONI_POSTGRESQL_CONNECT_ADDRESS: node3:5432
      PATRONI_RESTAPI_CONNECT_ADDRESS: node3:8008
      PATRONI_EMBEDETCD_PEER_ADVERTISE: node3:2380
      PATRONI_EMBEDETCD_CLIENT_ADVERTISE: node3:2379

volumes:
  node1:
  node2:
  node3:
