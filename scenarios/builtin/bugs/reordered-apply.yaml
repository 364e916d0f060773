# One replica applies the writes of an entry in reverse order
#
# The leader's clients see nothing wrong until that replica leads with a diverged state.
# Comparing state digests across replicas detects it.
version: 1
name: bug-reordered-apply
target: {kind: kvserver, nodes: 3, config: {bug: reordered-apply, allow_bugs: true}}
workload:
  keys: {count: 4}
  mix: {get: 35%, append: 65%}
  load: {rate: 400/s}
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
