# Downtime against etcd's election timeout T. Each of the two survivors waits between T and 2T, so the first timer
# expires after 4T/3 on average (Ongaro's dissertation, section 9.1).
version: 1
name: election-timeout
target: {kind: etcd, nodes: 3, config: {heartbeat: 10ms, election: 200ms}}
workload: {load: {rate: 100/s}, mix: {put: 100%}}
timeline:
  baseline: 500ms
  faults:
    - {at: 0s, for: 1800ms, process.kill: {on: leader}}
  recovery: 500ms
vary:
  target.config.election: [200ms, 400ms, 800ms]
until: downtime ±10%
repeats: 10
