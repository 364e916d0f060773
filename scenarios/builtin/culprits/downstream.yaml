# The slow disk is repaired, and writes time out at the cache behind the store
#
# The leader writes through to a cache before it answers. The disk is slow at first, and is
# repaired. Then the way to the cache gets too narrow for the load: 800 kbit/s for 120 writes
# of 1 KiB a second. The store is as fast as ever, and writes time out behind it.
version: 1
name: lesson-downstream
target: {kind: kvserver, nodes: 3, downstream: {timeout: 500ms}}
workload:
  keys: {count: 100}
  value: 1KiB
  mix: {get: 40%, put: 60%}
  load: {rate: 200/s, clients: 512}
  timeout: 5s
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 5500ms, disk.delay: {on: leader, op: fsync, add: 100ms}}
    - {at: 5500ms, for: 6500ms, net.rate: {from: leader, to: cache, limit: 800kbit/s, queue: 128KiB}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 100ms
  - diagnosis during f1 is disk@leader
  - errors(put) in fixed > 10%
  - diagnosis in fixed is downstream
seed: 42
