# The impact of one slow follower on etcd, with the fault intensities of DepFast's artifact (ATC'22).
# docs/evidence/track-record.md has the results.
version: 1
name: depfast
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 1000}
  value: 1KiB
  mix: {put: 100%}
  load: {closed: true, clients: 32}
  endpoints: leader
  timeout: 5s
timeline:
  warmup: 3s
  baseline: 5s
  faults:
    - {at: 0s, for: 4s, cpu.quota: {on: one follower, percent: 5%}}
  recovery: 2s
seed: 1

vary:
  timeline.faults[0]:
    - '{at: 0s, for: 4s, cpu.quota: {on: one follower, percent: 5%}}'
    - '{at: 0s, for: 4s, cpu.contend: {on: one follower, burners: 2, weight: 1600}}'
    # The probe waits behind etcd's large writes, so it needs longer to verify this limit.
    - '{at: 0s, for: 20s, disk.rate: {on: one follower, op: write, limit: 128KiB/s}}'
    - '{at: 0s, for: 4s, net.delay: {from: one follower, add: 40ms, plane: both}}'
standing: true
repeats: 3
