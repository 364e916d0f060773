# A frozen follower causes no outage
#
# Two nodes form a quorum. The frozen node resumes after 4 s and catches up. No election
# takes place meanwhile.
version: 1
name: pause-follower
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
    - {at: 0s, process.pause: {on: one follower, length: 4s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during process.pause < 5x baseline
  - throughput during process.pause > 80% of baseline
  - errors during process.pause < 1%
  - time_to_recover(process.pause) < 5s
seed: 42
