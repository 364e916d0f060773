# A deposed leader serves uncommitted writes to readers
#
# A partitioned leader cannot commit and soon loses its leadership. It must reject the
# clients that still reach it. This one responds with values that were never committed.
version: 1
name: bug-dirty-read
target: {kind: kvserver, nodes: 3, config: {bug: dirty-read, allow_bugs: true, heartbeat: 300ms, election: 300ms, lease: 150ms}}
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
    - {at: 0s, for: 4s, net.partition: {from: leader, plane: peer}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
