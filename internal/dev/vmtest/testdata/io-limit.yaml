# The io controller of cgroup v2, which hosts with hybrid cgroups do not have: a node
# on a device of its own, and a limit that the small load of an emulated machine reaches.
version: 1
name: io-limit
target: {kind: kvserver, nodes: 1, config: {heartbeat: 3s, election: 3s}}
workload:
  keys: {count: 20}
  value: 4KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 8/s, clients: 8}
  timeout: 3s
timeline:
  warmup: 1s
  baseline: 5s
  faults:
    - {at: 0s, for: 12s, disk.rate: {on: leader, op: write, limit: 32KiB/s, provider: io.max}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 42
