# A leader behind a slow link hands over to a follower
#
# The followers reach each other faster than the leader reaches either, so one of them takes over.
# Compare net-delay-leader, where every operation pays the delay.
version: 1
name: defend-slow-link
target: {kind: kvserver, nodes: 3, config: {hand_over: true}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 50%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 6s, net.delay: {from: leader, to: followers, add: 50ms}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run = 1
  - p50(put) during net.delay < 50ms
  - time_to_recover(net.delay) < 3s
seed: 42
