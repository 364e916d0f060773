# CPU contention on the leader slows every operation
#
# Four busy threads with ten times the leader's weight share its CPU, so every message first
# waits in the run queue. The fix moves the noisy neighbours to another host.
version: 1
name: lesson-cpu-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 40%, put: 50%, cas: 5%, append: 5%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 11s, cpu.contend: {on: leader, burners: 4, weight: 10240}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 3x baseline
  - diagnosis during f1 is cpu@leader
  - p50(put) in fixed < 0.5x fault
seed: 42
