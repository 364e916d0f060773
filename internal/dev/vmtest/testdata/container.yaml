# In a container, the node needs a cgroup of its own, and the quota needs a controller of cgroup v2.
version: 1
name: container
target: {kind: kvserver, nodes: 1, config: {heartbeat: 3s, election: 3s}}
workload: {keys: {count: 10}, load: {rate: 30/s, clients: 8}, timeout: 5s}
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 4s, disk.delay: {on: n1, op: fsync, add: 50ms, provider: fuse}}
    - {at: 5s, for: 8s, cpu.quota: {on: n1, of_demand: 70%, period: 200ms, provider: cgroup2}}
  recovery: 3s
expect: [linearizable, no acknowledged write is lost]
seed: 42
