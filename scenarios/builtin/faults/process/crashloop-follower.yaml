# A follower in a crash loop does not affect clients
#
# The follower is killed every 500 ms, as when a supervisor restarts a crashing process. The
# other two nodes form a quorum while the leader keeps retrying the third.
version: 1
name: crashloop-follower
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
    - {at: 0s, for: 6s, process.crashloop: {on: one follower, every: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during process.crashloop > 80% of baseline
  - errors during process.crashloop < 1%
  - time_to_recover(process.crashloop) < 6s
seed: 42
