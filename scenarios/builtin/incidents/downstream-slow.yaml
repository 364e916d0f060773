# A slow downstream cache delays writes while disks and Raft are healthy
#
# The leader writes through to a cache before it responds, and traffic to the cache gets 30 ms
# of extra latency. Entries are stored, replicated and applied as fast as before, and reads
# never use the cache. Only write responses are late, so timeouts appear in another component.
version: 1
name: downstream-slow
target: {kind: kvserver, nodes: 3, downstream: {timeout: 500ms, retries: 1}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.delay: {from: leader, to: cache, add: 30ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.delay > 30ms
  - p50(get) during net.delay < 30ms
  - throughput during net.delay > 80% of baseline
  - errors during net.delay < 1%
  - time_to_recover(net.delay) < 5s
seed: 42
