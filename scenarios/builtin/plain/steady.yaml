# A steady, fault-free load of reads and writes for comparing targets
#
# brownout compare repeats pairs of runs, one per target, until it can decide whether they differ.
# The phase is long enough for a median of several hundred operations and short enough for several
# pairs per minute: many short-lived clusters give more information than one long run.
version: 1
name: steady
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 50%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 8s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
