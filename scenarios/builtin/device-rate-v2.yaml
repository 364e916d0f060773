# A cloud volume's limit of 512 KiB a second under the leader, by cgroup v2
#
# The nodes have file systems of their own on loop devices, and the kernel limits what
# the leader's processes write: what a container's storage limit does. Large values
# reach it; each write then waits for those before it. device-rate-v1 is the same on
# hosts whose io controller is cgroup v1's; brownout doctor says which one this is.
version: 1
name: device-rate-v2
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 4KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 300/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 8s, disk.rate: {on: leader, op: write, limit: 512KiB/s, provider: io.max}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during disk.rate > 200% of baseline
  - time_to_recover(disk.rate) < 7s
seed: 42
