# Client-side network latency makes a healthy store look slow
#
# Traffic from clients to nodes gets 20 ms of latency; peer traffic gets none. Every
# operation pays it once, and server-side processing time is unchanged.
version: 1
name: net-delay-clients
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
    - {at: 0s, for: 6s, net.delay: {from: client, to: all, add: 20ms, plane: client}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.delay > 20ms
  - p50(get) during net.delay > 20ms
  - throughput during net.delay > 80% of baseline
  - time_to_recover(net.delay) < 5s
seed: 42
