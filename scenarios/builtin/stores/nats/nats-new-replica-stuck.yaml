# A NATS replica never applies a message after one failed attempt to create its stream
#
# On an error, processClusterCreateStream (jetstream_cluster.go, 2.15.3) deletes the Raft node but
# keeps its pointer. When a client repeats the creation, as brownout does, the server takes the
# stream for running and does not start monitorStream. A restart repairs it, so the run passes with
# --set 'timeline.actions=[{at: 8s, node.restart: {on: n3}}]'.
version: 1
name: nats-new-replica-stuck
target: {kind: nats, nodes: 3, config: {sync_interval: always}}
workload: {kind: stream, consumers: 0, load: {rate: 50/s}}
timeline:
  baseline: 6s # earlier, see nats-new-stream-deleted
  faults:
    - {at: 0s, process.restart: {on: n3, data: lost, down: 1500ms}}
    - at: 1s
      when: {on: n3, op: mkdir, file: KV_brownout}
      for: 1s
      disk.error: {on: n3, percent: 100%, op: fsync, file: "jetstream/*/streams/*/*"}
  recovery: 4s
seed: 1
