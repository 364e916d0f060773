# A 512 KiB/s volume throughput limit on the leader, using cgroup v2
#
# Each node has its own file system on a loop device, and the kernel throttles the leader's
# writes, like a container storage limit. Large values hit the limit and writes queue.
# device-rate-v1 is the same scenario for hosts with the cgroup v1 io controller; brownout
# doctor shows which one this host has.
version: 1
name: device-rate-v2
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 4KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 300/s}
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
