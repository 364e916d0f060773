# A follower that lost its disk is filled up by the leader
#
# The follower is killed and comes back with an empty directory. It must not vote on
# what it does not know, and the leader has to send it everything again.
version: 1
name: restart-lost-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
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
