# A clock step gives a Redis lock to two clients
#
# Redis expires keys by the time of day. Its page "Distributed Locks with Redis" warns that a
# shift of that clock may let more than one process acquire a lock. Here NTP steps the clock by
# 3 s, so every lock expires while its holder still relies on it. The run ends in a
# violation. redis-lock-clock-step-fixed corrects the clock without a step.
version: 1
name: redis-lock-clock-step
target: {kind: redis, nodes: 1}
workload: {kind: lease}
timeline:
  baseline: 3s
  faults:
    - {at: 0s, for: 3s, clock.skew: {on: n1, add: 3s}}
  recovery: 3s
seed: 42
