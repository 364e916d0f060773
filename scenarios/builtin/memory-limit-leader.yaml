# A memory limit above the heap costs a leader its page cache, and nothing else
#
# What the leader has written to its log stays in the page cache, and is charged to it.
# A limit that the heap fits into makes the kernel take those pages back as soon as they
# are on disk; nobody reads them again. A limit below the heap would kill: of large entries
# few are kept in memory (log_cache), or they would outgrow it.
version: 1
name: memory-limit-leader
target: {kind: kvserver, nodes: 3, config: {log_cache: 64}}
workload:
  keys: {count: 20}
  value: 32KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 400/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, memory.limit: {on: leader, limit: 48MiB}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during memory.limit > 80% of baseline
  - errors during memory.limit < 1%
  - time_to_recover(memory.limit) < 6s
seed: 42
