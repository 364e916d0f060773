# A follower with flapping links catches up repeatedly
#
# After each second of partition the follower catches up in the next. The profile turns the
# partition on and off; the probe verifies both states, so a stuck partition is detected.
version: 1
name: flapping-partition
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 400/s}
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - {at: 0s, for: 10s, profile: {flap: 2s, duty: 50%}, net.partition: {from: one follower}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run = 0
  - throughput during net.partition > 80% of baseline
  - time_to_recover(net.partition) < 5s
seed: 21
