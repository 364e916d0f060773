# NATS deletes a new stream with its messages after one server's fsync failed
#
# Two servers create the stream and acknowledge messages, while an fsync on the third hangs and then
# fails. If that error arrives within 5 s of the creation, processStreamAssignmentResults
# (jetstream_cluster.go, 2.15.3) deletes the stream on all servers. The first faults repeat the
# first start. The run passes if the error comes later and that server is restarted:
# --set 'timeline.faults[3].for=6s' --set 'timeline.actions=[{at: 12s, node.restart: {on: n3}}]'.
version: 1
name: nats-new-stream-deleted
target: {kind: nats, nodes: 3, config: {sync_interval: always}}
workload: {kind: stream, consumers: 0, load: {rate: 50/s}}
timeline:
  baseline: 0s
  load:
    - {at: 0s, for: 1s, rate: 0/s}
  faults:
    - {at: 0s, process.restart: {on: n1, data: lost, down: 1500ms}}
    - {at: 0s, process.restart: {on: n2, data: lost, down: 1500ms}}
    - {at: 0s, process.restart: {on: n3, data: lost, down: 1500ms}}
    - at: 1s
      when: {on: n3, op: mkdir, file: "S-R3F-*"}
      for: 2s
      disk.hang: {on: n3, op: fsync, file: "jetstream/*/*/S-R3F-*/*"}
    - at: 1s
      when: {on: n3, op: mkdir, file: KV_brownout}
      for: 1s
      disk.error: {on: n3, percent: 100%, op: fsync, file: "jetstream/*/streams/*/*"}
  recovery: 8s
seed: 1
