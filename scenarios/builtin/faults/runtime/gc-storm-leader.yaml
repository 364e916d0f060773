# Continuous GC costs CPU and scheduling latency rather than pauses
#
# With 64 MiB of pointers and GOGC=10, the leader's runtime marks its heap several times per
# second. Stop-the-world pauses last a millisecond or two at most. The cost is the CPU time
# of marking, including mark assists by allocating goroutines.
version: 1
name: gc-storm-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 100/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, gc.storm: {on: leader, heap: 64MiB, gogc: 10, alloc: 16MiB/s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during gc.storm > 80% of baseline
  - errors during gc.storm < 1%
  - time_to_recover(gc.storm) < 6s
seed: 42
