# Pinning a lightly loaded leader to one CPU costs little
#
# The leader is restricted to one CPU. At this load it needs less than one, but it can no
# longer migrate away from other processes on that CPU.
version: 1
name: cpu-pin-leader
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
    - {at: 0s, for: 6s, cpu.pin: {on: leader, cpus: 0}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during cpu.pin > 80% of baseline
  - errors during cpu.pin < 1%
  - time_to_recover(cpu.pin) < 6s
seed: 42
