# A memory limit above the heap size costs the leader only its page cache
#
# Log writes stay in the page cache and are charged to the leader. Under a limit that fits
# the heap, the kernel reclaims those pages once they are on disk, and nothing reads them
# again. A limit below the heap would cause an OOM kill, so log_cache keeps only a few of
# the large entries in memory.
version: 1
name: memory-limit-leader
target: {kind: kvserver, nodes: 3, config: {log_cache: 64}}
workload:
  keys: {count: 20}
  value: 32KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 400/s}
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
