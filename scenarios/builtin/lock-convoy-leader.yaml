# Background tasks that scan under the leader's lock: requests queue behind all of them
#
# Twice a second four tasks come for the lock of the state together and keep it for 25 ms
# each. What comes meanwhile waits for up to 100 ms, and then all goes on at once: a tail
# that the median does not show, while disks and network are idle. A readers-writer lock
# lets readers in between two tasks; with config: {lock: global} they queue behind all.
version: 1
name: lock-convoy-leader
target: {kind: kvserver, nodes: 3, config: {lock: rw}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 64}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, lock.convoy: {on: leader, hold: 25ms, contenders: 3, period: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99(put) during lock.convoy > 60ms
  - p50(put) during lock.convoy < 50ms
  - throughput during lock.convoy > 80% of baseline
  - errors during lock.convoy < 1%
  - time_to_recover(lock.convoy) < 5s
seed: 42
