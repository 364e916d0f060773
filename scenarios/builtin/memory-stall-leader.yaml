# A leader that waits for memory waits with all its threads
#
# For 100 ms of every second whoever needs a new page waits. One goroutine is enough: the
# next collection must stop all, and waits for the one that waits for memory. With large
# values and many keys the heap grows, so that there is always one. A host that has cgroup
# v2 alone stalls for 2 s at a time and nothing shorter: ask for `length: 2s, every: 5s` there.
version: 1
name: memory-stall-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 10k}
  value: 32KiB
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, memory.stall: {on: leader, length: 100ms, every: 1s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during memory.stall > 50ms
  - time_to_recover(memory.stall) < 6s
seed: 42
