# A burst queues up behind the leader's slow disk, and enters its log as it is cut off. The load ends before the new
# leader's log has outgrown those entries.
version: 1
name: burst
extends: ../scenario.yaml
timeline:
  load:
    - {at: 0s, for: 600ms, rate: 1800/s}
  faults:
    - {at: 0s, for: 600ms, disk.delay: {on: leader, op: fsync, add: 100ms}}
    - {at: 600ms, for: 5s, net.partition: {isolate: leader, plane: peer}}
  recovery: 100ms
