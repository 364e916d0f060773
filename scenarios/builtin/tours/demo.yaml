# The five main faults, in turn on the leader of a Raft cluster
#
# Each intensity shows on a fast host and on a slow one. The delays are far above any baseline,
# the bandwidth is close to what the writes need, and the CPU quota is relative to the leader's
# own demand. Its long period keeps it above the kernel's minimum of 1 ms on a fast CPU. No fault
# is strong enough to cause an election: the store gets slow, but stays correct.
version: 1
name: demo
target: {kind: kvserver, nodes: 3}
workload:
  value: 1KiB
  load: {rate: 150/s}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - {name: link-latency, at: 0s, for: 4s, net.delay: {from: leader, to: followers, add: 25ms}}
    - {name: bandwidth, at: 6s, for: 4s, net.rate: {from: leader, to: followers, limit: 1Mbit/s}}
    - {name: cpu-throttle, at: 12s, for: 4s, cpu.quota: {on: leader, of_demand: 60%, period: 200ms}}
    - {name: slow-disk, at: 18s, for: 4s, disk.delay: {on: leader, op: fsync, add: 40ms}}
    - {name: gc-pauses, at: 24s, for: 4s, gc.pause: {on: leader, length: 150ms, every: 500ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 42
