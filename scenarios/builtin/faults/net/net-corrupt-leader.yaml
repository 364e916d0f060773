# Corrupted packets act as packet loss while checksums catch them
#
# One bit flips in every tenth packet from the leader, after the checksum is computed. The
# receiving kernels drop those packets, so latency rises and no data is corrupted.
version: 1
name: net-corrupt-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 8s, net.corrupt: {from: leader, percent: 10%, plane: both}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99(put) during net.corrupt > 1.5x baseline
  - time_to_recover(net.corrupt) < 5s
seed: 42
