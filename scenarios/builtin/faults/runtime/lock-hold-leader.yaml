# A slow critical section on the leader delays clients while disks, network and CPU are idle
#
# Each apply sleeps for 50 ms while it holds the state lock. A write waits for the previous
# entry and for its own; a read needs no disk but waits for the readers-writer lock. With
# --set target.config.lock=lockfree-read, reads no longer wait.
version: 1
name: lock-hold-leader
target: {kind: kvserver, nodes: 3, config: {lock: rw}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 200/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, lock.hold: {on: leader, add: 50ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during lock.hold > 30ms
  - p99(get) during lock.hold > 3ms
  - throughput during lock.hold > 80% of baseline
  - errors during lock.hold < 1%
  - time_to_recover(lock.hold) < 5s
seed: 42
