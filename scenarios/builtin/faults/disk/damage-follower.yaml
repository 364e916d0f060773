# A follower's log is damaged while the node is down
#
# Bit rot and firmware bugs change data that was synced long ago. The follower may refuse to
# start, or repair its log from the leader, but must not serve the damaged entries. The other
# nodes form a majority and keep serving.
version: 1
name: damage-follower
target: {kind: kvserver, nodes: 3}
workload:
  load: {rate: 400/s}
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, disk.damage: {on: one follower, how: flip, file: "*.wal", bits: 8, restart: 1s}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(disk.damage) < 5s
seed: 42
