# Neighbours of equal weight hardly hurt a leader that needs little
#
# Four spinning threads share the leader's CPU and weigh as much as it does. A
# scheduler that is fair gives it what it asks for as long as that is less than half:
# contention is a matter of weight and of demand, not of load.
version: 1
name: cpu-contend-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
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
