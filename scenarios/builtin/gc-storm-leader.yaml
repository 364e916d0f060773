# A collector that never rests costs CPU and scheduling latency, not pauses
#
# 64 MiB of pointers and GOGC=10: the leader's runtime marks its heap several times a
# second. No stop-the-world is longer than a millisecond or two; what hurts is the CPU
# that marking takes and that goroutines which allocate must help.
version: 1
name: gc-storm-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, gc.storm: {on: leader, heap: 64MiB, gogc: 10, alloc: 64MiB/s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during gc.storm > 80% of baseline
  - errors during gc.storm < 1%
  - time_to_recover(gc.storm) < 6s
seed: 42
