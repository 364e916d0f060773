# The quorum masks bursty packet loss from one follower
#
# One follower loses 10% of its outgoing packets in bursts of twenty, like a fading radio
# link. Retransmissions hit the same burst, so its responses are late by whole timeouts. The
# leader commits with the other follower.
version: 1
name: net-loss-burst-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.loss: {from: one follower, percent: 10%, burst: 20}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.loss < 50ms
  - throughput during net.loss > 80% of baseline
  - errors during net.loss < 5%
  - time_to_recover(net.loss) < 5s
seed: 42
