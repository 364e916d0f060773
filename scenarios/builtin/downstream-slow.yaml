# The cache behind the leader is far away: writes are slow although disks and Raft are not
#
# The leader writes through to a cache before it answers. What it sends there takes 30 ms
# longer. Entries are stored, replicated and applied as quickly as ever, and reads never go
# there: only the answers to writes are late. The next timeout is at another component.
version: 1
name: downstream-slow
target: {kind: kvserver, nodes: 3, downstream: {timeout: 500ms, retries: 1}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 64}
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
