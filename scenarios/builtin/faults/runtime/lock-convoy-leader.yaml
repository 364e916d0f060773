# Background scans under the leader's lock create a lock convoy
#
# Twice per second, four tasks request the state lock together and hold it for 25 ms each.
# Requests wait up to 100 ms and are then released at once: tail latency rises while the
# median, disks and network look normal. A readers-writer lock admits readers between two
# tasks; with config: {lock: global} they queue behind all four.
version: 1
name: lock-convoy-leader
target: {kind: kvserver, nodes: 3, config: {lock: rw}}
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
