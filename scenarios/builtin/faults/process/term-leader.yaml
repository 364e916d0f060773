# A graceful shutdown of the leader also costs an election
#
# The leader gets SIGTERM instead of SIGKILL, as in a deployment. It closes its files and
# exits; the followers notice only after the election timeout.
version: 1
name: term-leader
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
    - {at: 0s, process.term: {on: leader, restart: 2s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - downtime during process.term < 8s
  - time_to_recover(process.term) < 8s
seed: 42
