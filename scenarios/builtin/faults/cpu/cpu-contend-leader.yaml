# CPU contention at equal weight barely affects a lightly loaded leader
#
# Four busy threads share the leader's CPU and have the same weight as the leader. A fair
# scheduler meets its demand as long as that is below half a CPU: the impact of contention
# depends on weight and demand, not on total load.
version: 1
name: cpu-contend-leader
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
    - {at: 0s, for: 6s, cpu.contend: {on: leader, burners: 4, weight: 1024}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during cpu.contend > 80% of baseline
  - errors during cpu.contend < 1%
  - time_to_recover(cpu.contend) < 6s
seed: 42
