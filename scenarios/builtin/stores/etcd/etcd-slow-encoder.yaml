# A slow encoder in etcd delays every reply, but costs no throughput
#
# Encoding a gRPC reply takes 20 ms longer. Each request has its own goroutine, so no queue
# forms. The log's encoder runs in one goroutine, which the same delay overloads. To see that:
# --set 'timeline.faults[0].code.delay.function=wal.(*encoder).encode'.
version: 1
name: etcd-slow-encoder
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 50%}
  load: {rate: 100/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - at: 0s
      for: 6s
      code.delay: {on: all, function: "v3rpc.(*codec).Marshal", add: 20ms}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(get) during code.delay > 20ms
  - p50(put) during code.delay > 20ms
  - throughput during code.delay > 80% of baseline
  - errors during code.delay < 1%
  - time_to_recover(code.delay) < 5s
seed: 42
