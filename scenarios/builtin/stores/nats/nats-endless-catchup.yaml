# A NATS server never catches up with a snapshot of messages that no server has
#
# A server that shuts down takes a Raft snapshot, which is synced. By default, FlushAllPending
# (filestore.go, 2.15.3) does not sync the messages that it covers. After the power loss,
# processSnapshot (jetstream_cluster.go) waits for a leader that has those messages, and starts
# over without end. The run passes with --set target.config.sync_interval=always.
version: 1
name: nats-endless-catchup
target: {kind: nats, nodes: 3}
workload: {keys: {count: 10}, load: {rate: 50/s}}
timeline:
  warmup: 500ms
  baseline: 4s
  faults:
    - {at: 0s, process.term: {on: one follower, restart: 200ms}}
    - {at: 2s, power.loss: {on: all, restart: 200ms}}
  recovery: 3s
expect:
  - no acknowledged write is lost
seed: 1
