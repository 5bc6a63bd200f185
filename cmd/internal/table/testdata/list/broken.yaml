- Cluster: demo
  Host: 10.1.0.10
  Member: n1
  Receive LSN: unknown
  Replay LSN: unknown
  Role: Replica
  State: stopped
- Cluster: demo
  Host: 10.2.0.10
  Member: n2
  Receive LSN: 0/6000060
  Receive Lag: 0
  Replay LSN: unknown
  Role: Replica
  State: streaming
  TL: 4
- Cluster: demo
  Member: n3
  Receive LSN: unknown
  Replay LSN: unknown
  Role: Replica
