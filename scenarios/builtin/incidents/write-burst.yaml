# A tenfold burst of writes raises latency, and the store recovers when it ends
#
# No fault is injected. For 3 s the clients send ten times their usual rate, all of
# it writes. The leader puts more entries into each fsync, so throughput follows the
# offered load while latency rises. Raise timeline.load[0].rate until a backlog builds up.
version: 1
name: write-burst
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 1000}
  load: {rate: 200/s}
timeline:
  warmup: 2s
  baseline: 6s
  load:
    - {name: burst, at: 0s, for: 3s, rate: 10x, mix: {put: 100%}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during burst > 5x baseline
  - errors during burst < 1%
  - time_to_recover(burst) < 4s
seed: 42
