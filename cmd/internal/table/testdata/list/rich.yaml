- Cluster: demo
  Host: 127.0.0.1:5432
  Member: n1
  Role: Leader
  State: running
  TL: 4
- Cluster: demo
  Host: 127.0.0.1:5433
  Member: n2
  Pending restart: '*'
  Pending restart reason: |-
    max_connections: 100->200
    shared_preload_libraries: ->library,library,library,library,library,library,library,library,library,library,
  Receive LSN: 0/6000060
  Receive Lag: 0
  Replay LSN: 0/6000060
  Replay Lag: 0
  Role: Replica
  Scheduled restart: 2026-08-01T02:00:00+09:00 if version < 17.6
  State: streaming
  TL: 4
  Tags:
    dc: seoul
    nofailover: true
- Cluster: demo
  Host: 127.0.0.1:5434
  Member: n3
  Receive LSN: 0/6000060
  Receive Lag: 0
  Replay LSN: 0/6000060
  Replay Lag: 0
  Role: Replica
  State: streaming
  TL: 4
  Tags:
    replicatefrom: n2
- Cluster: demo
  Host: 127.0.0.1:5435
  Member: n4
  Receive LSN: 0/5D00060
  Receive Lag: 3
  Replay LSN: 0/1000000
  Replay Lag: 80
  Role: Replica
  State: streaming
  TL: 4
