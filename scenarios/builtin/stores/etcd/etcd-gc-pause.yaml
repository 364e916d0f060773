# Real GC pauses on etcd's leader raise the tail latency, and leave the median alone
#
# The leader's first garbage collection in each second stops the world for 200 ms longer, and
# etcd's own metric go_gc_duration_seconds shows it. The fault starts no collection, so the
# values are large enough to cause several.
version: 1
name: etcd-gc-pause
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 100}
  value: 8KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 200/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - at: 0s
      for: 8s
      gc.pause: {on: leader, provider: runtime, length: 200ms, every: 1s}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during gc.pause > 100ms
  - p50 during gc.pause < 50ms
  - errors during gc.pause < 1%
  - time_to_recover(gc.pause) < 5s
seed: 42
