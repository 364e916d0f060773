# One replica applies the writes of an entry from back to front
#
# Clients of the leader see nothing. When that replica leads, its state is another one;
# equal digests of the state on all replicas are what must not be missing.
version: 1
name: bug-reordered-apply
target: {kind: kvserver, nodes: 3, config: {bug: reordered-apply, allow_bugs: true}}
workload:
  keys: {count: 4}
  mix: {get: 35%, append: 65%}
  load: {rate: 400/s, clients: 24}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: leader, to: followers, add: 20ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
