# What do pipelining and the leader's parallel write each gain? Every fsync takes 10 ms more, and the links get longer.
version: 1
name: pipelining
target: {kind: kvserver, nodes: 3, config: {max_in_flight: 16, leader_write: parallel}}
workload: {load: {rate: 200/s}, mix: {put: 100%}, endpoints: leader}
timeline:
  warmup: 1s
  baseline: 1s
  faults:
    - {at: 0s, for: 3s, net.delay: {from: leader, to: followers, add: 5ms}}
    - {at: 0s, for: 3s, disk.delay: {on: all, op: fsync, add: 10ms}}
  recovery: 1s
seed: 1

vary:
  timeline.faults[0].net.delay.add: [5ms, 50ms, 200ms]
  target.config.max_in_flight: [1, 16]
  target.config.leader_write: [first, parallel]
until: p50(put) ±10%
repeats: 3
