# Slow code under a lock of etcd delays reads, which never run that code
#
# Each write is copied to the read buffer under the locks that a read needs in order to begin.
# That copy now takes 20 ms longer. etcd has one node here, so reads wait for no peer. They are
# serializable, so they do not wait for the log either, but only for the locks.
version: 1
name: etcd-slow-lock
target: {kind: etcd, nodes: 1, config: {reads: serializable}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 50%}
  load: {rate: 50/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - at: 0s
      for: 6s
      code.delay: {on: n1, function: "(*txWriteBuffer).writeback", add: 20ms}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during code.delay > 20ms
  - p90(get) during code.delay > 8ms
  - errors during code.delay < 1%
  - time_to_recover(code.delay) < 5s
seed: 42
