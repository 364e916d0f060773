# The quorum masks network latency from one follower
#
# The leader proceeds with the first quorum that responds, so it never waits for the
# follower whose responses arrive 20 ms later.
version: 1
name: net-delay-follower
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
    - {at: 0s, for: 6s, net.delay: {from: one follower, add: 20ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.delay < 20ms
  - p50(get) during net.delay < 20ms
  - throughput during net.delay > 80% of baseline
  - errors during net.delay < 1%
  - time_to_recover(net.delay) < 5s
seed: 42
