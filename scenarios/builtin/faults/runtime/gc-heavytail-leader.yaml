# Heavy-tailed GC pauses: the rare long pause determines p99
#
# One pause every 500 ms with a median of 30 ms and a heavy tail, as reported for JVMs: one
# in twenty is over five times as long. Median latency is unaffected.
version: 1
name: gc-heavytail-leader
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
    - {at: 0s, for: 8s, gc.pause: {on: leader, length: 30ms, every: 500ms, dist: pareto}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during gc.pause > 30ms
  - p50 during gc.pause < 20ms
  - throughput during gc.pause > 80% of baseline
  - time_to_recover(gc.pause) < 6s
seed: 42
