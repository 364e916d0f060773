# Slow reads under a global lock delay all clients while every resource is idle
#
# Each batch of reads sleeps for 5 ms while it holds the state lock. With one global lock,
# writes and other reads queue behind it. The fix restarts the nodes with a read-write lock.
# Each read still takes 5 ms, but reads no longer wait for each other.
version: 1
name: lesson-locks-leader
target: {kind: kvserver, nodes: 3, config: {lock: global}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 40%, put: 50%, cas: 5%, append: 5%}
  load: {rate: 400/s, clients: 64} # fixed pool: more readers would overload the lock during the restart
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 13s, lock.hold: {on: all, add: 5ms, which: read}}
  fixes:
    - {at: 5s, node.restart: {on: all, config: {lock: rw}}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(get) in fault > 5ms
  - diagnosis during f1 is locks@leader
  - p50(get) in fixed < 0.7x fault
  - p50(get) in fixed > 5ms
seed: 42
