# A run in a container of an emulated machine: its node needs a group of its own, and one fault
# needs a controller of cgroup v2. Small loads, large doses, nothing said about speed. A probe
# can take several seconds there, so the faults are long. Three nodes would use up the emulated CPUs.
version: 1
name: stock
target: {kind: kvserver, nodes: 1, config: {heartbeat: 3s, election: 3s}}
workload:
  keys: {count: 20}
  value: 100B
  mix: {get: 50%, put: 50%}
  load: {rate: 8/s, clients: 8}
  timeout: 5s
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - {at: 0s, for: 10s, disk.delay: {on: n1, op: fsync, add: 300ms}}
    - {at: 12s, for: 30s, cpu.quota: {on: n1, percent: 20%, period: 200ms, provider: cgroup2}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 42
