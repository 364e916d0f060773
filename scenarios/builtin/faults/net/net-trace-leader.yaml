# Replay recorded per-packet delays on the leader's links
#
# The trace has occasional bursts of slow packets, as when a radio link changes its rate.
# Packets queue behind a slow one, so the trace's mean is a poor predictor of write latency.
version: 1
name: net-trace-leader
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
    - {at: 0s, for: 6s, net.delay: {from: leader, to: followers, order: keep, trace: "2ms, 2ms, 3ms, 2ms, 2ms, 4ms, 3ms, 2ms, 2ms, 2ms, 90ms, 126ms, 114ms, 63ms, 9ms, 3ms, 2ms, 2ms, 3ms, 2ms"}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99(put) during net.delay > 20ms
  - throughput during net.delay > 80% of baseline
  - errors during net.delay < 5%
  - time_to_recover(net.delay) < 5s
seed: 42
