# Followers read corrupted data from disk when they restart
#
# A running node serves from memory and rarely reads its disk, so bit rot appears only when
# it restarts and replays its log. The followers are therefore restarted one at a time. They
# must not treat corrupted entries as committed data.
version: 1
name: corrupt-follower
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
    - {at: 0s, for: 5s, disk.corrupt: {on: followers, percent: 50%}}
    - {at: 1s, process.restart: {on: followers, down: 300ms}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during disk.corrupt > 80% of baseline
  - time_to_recover(disk.corrupt) < 8s
seed: 42
