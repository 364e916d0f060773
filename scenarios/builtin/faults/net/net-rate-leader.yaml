# A bandwidth limit on the leader slows writes in proportion to their size
#
# Each 4 KiB put crosses each of the leader's links: 32768 bits at 10 Mbit/s take 3.3 ms
# before any queueing. Reads send no values between nodes and wait only when they are queued
# behind a write.
version: 1
name: net-rate-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 4KiB
  mix: {get: 60%, put: 25%, cas: 5%, append: 5%, delete: 5%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.rate: {from: leader, to: followers, limit: 10Mbit/s, queue: 128KiB}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.rate > 3ms
  - throughput during net.rate > 80% of baseline
  - errors during net.rate < 1%
  - time_to_recover(net.rate) < 5s
seed: 42
