# Latency between the leader and its followers slows both writes and reads
#
# A write waits for one follower's response. So does a linearizable read, which confirms
# leadership with a quorum. Both pay the full 20 ms added to the leader's traffic. Only
# lease reads or unchecked local reads would be faster.
version: 1
name: net-delay-leader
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
    - {at: 0s, for: 6s, net.delay: {from: leader, to: followers, add: 20ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.delay > 20ms
  - p50(get) during net.delay > 20ms
  - throughput during net.delay > 80% of baseline
  - errors during net.delay < 1%
  - time_to_recover(net.delay) < 5s
seed: 42
