# Four fault families at once, then a pause, a partition and a kill: slow, but never incorrect
#
# The faults overlap on different nodes and links, so that each can still be
# verified. Latency during the faults is not asserted. The scenario requires that
# every response is correct, no acknowledged write is lost, and the cluster returns
# to baseline.
version: 1
name: everything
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
    - {at: 0s, for: 8s, disk.delay: {on: n1, op: fsync, add: 15ms}}
    - {at: 1s, for: 7s, net.delay: {from: n2, to: n3, add: 5ms ± 1ms}}
    - {at: 2s, for: 6s, net.rate: {from: n1, to: n2, limit: 20Mbit/s}}
    - {at: 3s, for: 5s, gc.pause: {on: n3, length: 100ms, every: 1s}}
    - {at: 9s, process.pause: {on: one follower, length: 1s}}
    - {at: 11s, for: 3s, net.partition: {from: one follower, one_way: true}}
    - {at: 15s, process.kill: {on: leader, restart: 2s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - throughput in recovery > 60% of baseline
  - time_to_recover(process.kill) < 7s
seed: 42
