# The failovers of raft-minute, for a store that needs up to 8 s to elect a leader
#
# Each outage of the leader lasts 10 s, so the run takes two and a half minutes. `--set timeline=raft-slow-elections`
# runs it on your own file.
version: 1
name: raft-slow-elections
target: {kind: kvserver}
timeline:
  baseline: 1s
  needs_failover: true
  load:
    - {at: 60s, for: 23s, rate: 0.3x}
    - {at: 103s, for: 23s, rate: 0.3x}
  faults:
    - {at: 0s, for: 17s, net.partition: {isolate: one follower, plane: peer}}
    - {at: 17s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 27s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 37s, process.pause: {on: leader, length: 10s}}

    - {at: 48s, for: 45s, net.delay: {from: all, add: 40ms}}
    - {at: 51s, for: 500ms, net.partition: {isolate: one follower, plane: peer}}
    - {at: 51.5s, for: 10s, net.partition: {to: leader, one_way: true}}
    - {at: 61.5s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 71.5s, process.pause: {on: leader, length: 10s}}
    - {at: 81.5s, process.kill: {on: leader, restart: 10s}}

    - {at: 95s, power.loss: {on: all, restart: 300ms}}
    - {at: 105s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 115s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 130s, power.loss: {on: all, restart: 300ms}}
  recovery: 15s
expect: [linearizable, no acknowledged write is lost]
