# Nothing is hurt: an even load of reads and writes, to compare targets by
#
# brownout compare makes a pair of runs of it, one with each target, until it can tell
# whether they differ. The phase is long enough for a median of some hundred operations,
# and short enough for some pairs a minute: several clusters tell more than a long life of one.
version: 1
name: steady
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 50%}
  load: {rate: 400/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 8s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
