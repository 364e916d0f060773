# A large batch is held while the leader is replaced, and until it has heard its successor.
version: 1
name: held-leader
extends: ../scenario.yaml
workload: {load: {rate: 40/s}}
timeline:
  load:
    - {at: 0s, for: 500ms, rate: 400/s}
  faults:
    - {at: 0s, for: 700ms, disk.delay: {on: leader, op: fsync, add: 100ms}}
    - {at: 400ms, for: 3300ms, code.delay: {on: leader, function: (*Raft).dispatchLogs, add: 1h}}
    - {at: 700ms, for: 2s, net.partition: {isolate: leader, plane: peer}}
    - {at: 4700ms, for: 2s, net.partition: {isolate: leader, plane: peer}}
    - {at: 6700ms, for: 2s, net.partition: {isolate: leader, plane: peer}}
  recovery: 1s
