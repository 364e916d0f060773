# After a slow disk is repaired, writes time out at the downstream cache
#
# The leader writes through to a cache before it responds. First the disk is slow and is
# repaired. Then the link to the cache is limited to 800 kbit/s, too little for 120 writes
# of 1 KiB per second. The store is healthy, but writes time out downstream.
version: 1
name: lesson-downstream
target: {kind: kvserver, nodes: 3, downstream: {timeout: 500ms}}
workload:
  keys: {count: 100}
  value: 1KiB
  mix: {get: 40%, put: 60%}
  load: {rate: 200/s}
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
