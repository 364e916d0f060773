# JVM GC pauses on the ZooKeeper leader stall every client; ZGC avoids them
#
# ZooKeeper runs with a 128 MiB heap. Midway, the leader's heap fills with 40 MiB of small
# objects and more garbage than it can hold, so the serial collector stops the world. Try
# --set target.config.gc=zgc, which collects concurrently.
version: 1
name: zookeeper-gc-leader
target: {kind: zookeeper, nodes: 3, config: {gc: serial, heap: 128MiB}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 200/s}
  timeout: 1s
timeline:
  warmup: 4s
  baseline: 6s
  faults:
    - {at: 0s, for: 7s, gc.storm: {on: leader, heap: 40MiB, gogc: 100, alloc: 40MiB/s}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during gc.storm > 50ms
  - throughput during gc.storm > 80% of baseline
  - errors during gc.storm < 1%
  - time_to_recover(gc.storm) < 5s
seed: 42
