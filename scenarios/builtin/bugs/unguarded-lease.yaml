# A partitioned leader never lets its lease expire
#
# With reads: lease, a leader serves reads locally for as long as no other can have been
# elected. This one ignores the clock and trusts its lease until it hears of another leader.
# During a partition it cannot, so it serves overwritten values.
version: 1
name: bug-unguarded-lease
target: {kind: kvserver, nodes: 3, config: {bug: unguarded-lease, allow_bugs: true, reads: lease, heartbeat: 300ms, election: 300ms, lease: 150ms}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
  endpoints: any
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 3s, net.partition: {from: leader, plane: peer}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
