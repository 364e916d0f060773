# A newly elected leader commits nothing
#
# Two of three nodes are healthy and connected, and one of them leads, yet no write
# succeeds. No response is incorrect: this is a liveness bug.
version: 1
name: bug-hang-after-election
target: {kind: kvserver, nodes: 3, config: {bug: hang-after-election, allow_bugs: true, heartbeat: 300ms, election: 300ms, lease: 150ms}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, process.kill: {on: leader, restart: 1s}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
