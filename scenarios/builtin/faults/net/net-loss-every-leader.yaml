# Exactly every twentieth packet from the leader is lost
#
# Evenly spaced loss is the mildest kind: later packets or TCP's tail loss probe reveal each
# gap, so few packets wait for the retransmission timeout.
version: 1
name: net-loss-every-leader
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
    - {at: 0s, for: 6s, net.loss: {from: leader, to: followers, every: 20}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.loss < 10ms
  - throughput during net.loss > 80% of baseline
  - errors during net.loss < 5%
  - time_to_recover(net.loss) < 5s
seed: 42
