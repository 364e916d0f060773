# The leader rebuilds a follower that lost its disk
#
# The follower is killed and restarts with an empty data directory. It must not vote on the
# basis of lost state, and the leader has to resend all data.
version: 1
name: restart-lost-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, process.restart: {on: one follower, data: lost, down: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput in fault > 80% of baseline
  - errors in fault < 1%
  - time_to_recover(process.restart) < 6s
seed: 42
