# A noisy neighbour on CPU, disk and network raises the leader's tail latency
#
# A process on the same host uses most of a CPU, writes and syncs 4 MiB per second, and
# sends datagrams to the leader. No limit is set and nothing fails; some requests simply
# queue for the shared resources.
version: 1
name: neighbour-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, neighbour.noisy: {on: leader, cpu: 80%, disk: 4MiB/s, net: 20Mbit/s, memory: 64MiB}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during neighbour.noisy > 80% of baseline
  - errors during neighbour.noisy < 1%
  - time_to_recover(neighbour.noisy) < 6s
seed: 42
