# Packet loss raises tail latency through TCP retransmission timeouts
#
# Each loss blocks the stream until TCP retransmits. At 5% in bursts, most entries pass
# immediately and some wait for a timer: watch the tail, not the median.
version: 1
name: net-loss-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 8s, net.loss: {from: leader, to: followers, percent: 5%, burst: 3, plane: peer}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99(put) during net.loss > 1.5x baseline
  - time_to_recover(net.loss) < 5s
seed: 42
