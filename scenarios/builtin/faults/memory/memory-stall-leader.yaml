# A memory stall in one thread stalls the whole leader
#
# For two seconds, each new page allocation blocks. One blocked goroutine is
# enough, because the next GC must stop all of them and waits for it. Large values and many
# keys keep the heap growing, so one is always blocked. cgroup v2 stalls only in steps of 2 s.
# On cgroup v1, also try `length: 100ms, every: 1s`, with `for: 6s`.
version: 1
name: memory-stall-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 10k}
  value: 32KiB
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, memory.stall: {on: leader, length: 2s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during memory.stall > 50ms
  - time_to_recover(memory.stall) < 6s
seed: 42
