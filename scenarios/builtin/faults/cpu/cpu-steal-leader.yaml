# CPU steal delays the leader without any sign of throttling
#
# A higher-weight process takes half of its CPU in bursts of 20 ms, as when a hypervisor
# runs another guest. Throttling counters stay at zero; only run queue latency grows.
# Requests that arrive during a burst wait for it to end.
version: 1
name: cpu-steal-leader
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
    - {at: 0s, for: 6s, cpu.steal: {on: leader, percent: 50%, burst: 20ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during cpu.steal > 80% of baseline
  - errors during cpu.steal < 1%
  - time_to_recover(cpu.steal) < 6s
seed: 42
