- Cluster: demo
  Host: 10.1.0.10
  Member: n1
  Role: Leader
  State: running
  TL: 4
- Cluster: demo
  Host: 10.2.0.10
  Member: n2
  Receive LSN: 0/6000060
  Receive Lag: 0
  Replay LSN: 0/6000060
  Replay Lag: 0
  Role: Sync Standby
  State: streaming
  TL: 4
