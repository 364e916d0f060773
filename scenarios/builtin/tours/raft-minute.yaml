# One minute of failovers, for every commit of a Raft store
#
# Add `extends: raft-minute` to your scenario, and remove its timeline. Each outage of the leader lasts 4 s, so your
# store must elect a new one within about 3 s. Let it take a snapshot every 100 writes, and keep 200 entries.
# `--set timeline=raft-minute` runs it on a file that has another timeline.
#
# Most outages begin as the previous one ends. The node that returns then lags, so the third node must win the election.
# Each replica thus leads in turn, and the clients see its data.
version: 1
name: raft-minute
target: {kind: kvserver}
timeline:
  baseline: 1s
  needs_failover: true
  load:
    # Under a light load, a node that returns is repaired from the log, and not by a snapshot.
    - {at: 28s, for: 9s, rate: 0.3x}
    - {at: 45s, for: 9s, rate: 0.3x}
  faults:
    # A follower falls so far behind that it needs a snapshot, and later leads. The others must serve without it.
    - {at: 4s, for: 7s, net.partition: {isolate: one follower, plane: peer}}
    - {at: 11s, for: 4s, net.partition: {isolate: leader, plane: peer}}
    - {at: 15s, for: 4s, net.partition: {isolate: leader, plane: peer}}
    - {at: 19s, process.pause: {on: leader, length: 4s}}

    # On slow links, a leader fails with writes that are stored, but not yet committed.
    - {at: 23s, for: 18s, net.delay: {from: all, add: 40ms}}
    - {at: 24s, for: 500ms, net.partition: {isolate: one follower, plane: peer}}
    - {at: 24.5s, for: 4s, net.partition: {to: leader, one_way: true}}
    - {at: 28.5s, for: 4s, net.partition: {isolate: leader, plane: peer}}
    - {at: 32.5s, process.pause: {on: leader, length: 4s}}
    - {at: 36.5s, process.kill: {on: leader, restart: 4s}}

    # All nodes lose power twice, since a wrong recovery may show only in the next one.
    - {at: 42s, power.loss: {on: all, restart: 300ms}}
    - {at: 46s, for: 4s, net.partition: {isolate: leader, plane: peer}}
    - {at: 50s, for: 4s, net.partition: {isolate: leader, plane: peer}}
    - {at: 56s, power.loss: {on: all, restart: 300ms}}

    # The run begins with a power loss, while the files of the nodes' first start may still be unsynced.
    - {at: 0s, power.loss: {on: all, restart: 300ms}}
  recovery: 6s
expect: [linearizable, no acknowledged write is lost, within guarantees]
