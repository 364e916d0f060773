# What one slow follower costs etcd, with the faults of the artifact of DepFast (ATC'22) and as many
# requests in flight. docs/evidence/track-record.md has the limits of this comparison.
version: 1
name: depfast
target: {kind: etcd, nodes: 3}
network: {delay: 10us} # the baseline pays for the link emulator too
workload:
  keys: {count: 1000}
  value: 1KiB
  mix: {put: 100%}
  load: {closed: true, clients: 216}
  endpoints: leader
  timeout: 5s
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - {at: 0s, for: 4s, cpu.quota: {on: one follower, percent: 5%}}
  recovery: 2s
seed: 1

# Each trial has its own cluster, because a follower that is catching up would slow the next one.
vary:
  timeline.faults[0]:
    - '{at: 0s, for: 16s, cpu.quota: {on: one follower, percent: 5%, period: 1s}}'
    - '{at: 0s, for: 5s, cpu.contend: {on: one follower, burners: 1, weight: 16384}}'
    # The probe waits behind etcd's large writes, so it needs longer to verify this limit.
    - '{at: 0s, for: 20s, disk.rate: {on: one follower, op: write, limit: 128KiB/s}}'
    - '{at: 0s, for: 5s, disk.contend: {on: one follower, rate: 200, size: 1MiB}}'
    - '{at: 0s, for: 5s, net.delay: {from: one follower, add: 40ms, plane: both}}'
until: throughput / baseline ±10%
repeats: 2
