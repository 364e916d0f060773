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
    - {at: 70s, for: 23s, rate: 0.3x}
    - {at: 113s, for: 23s, rate: 0.3x}
  faults:
    - {at: 10s, for: 17s, net.partition: {isolate: one follower, plane: peer}}
    - {at: 27s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 37s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 47s, process.pause: {on: leader, length: 10s}}

    - {at: 58s, for: 45s, net.delay: {from: all, add: 40ms}}
    - {at: 61s, for: 500ms, net.partition: {isolate: one follower, plane: peer}}
    - {at: 61.5s, for: 10s, net.partition: {to: leader, one_way: true}}
    - {at: 71.5s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 81.5s, process.pause: {on: leader, length: 10s}}
    - {at: 91.5s, process.kill: {on: leader, restart: 10s}}

    - {at: 105s, power.loss: {on: all, restart: 300ms}}
    - {at: 115s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 125s, for: 10s, net.partition: {isolate: leader, plane: peer}}
    - {at: 140s, power.loss: {on: all, restart: 300ms}}

    # The run begins with a power loss, while the files of the nodes' first start may still be unsynced.
    - {at: 0s, power.loss: {on: all, restart: 300ms}}
  recovery: 15s
expect: [linearizable, no acknowledged write is lost, within guarantees]
