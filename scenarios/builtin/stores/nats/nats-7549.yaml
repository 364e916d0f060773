# One flipped bit on one NATS server loses acknowledged messages
#
# A bit of the first message block is flipped on one of three servers (nats-server#7549). That server
# drops messages of the block and does not fetch them from its peers, so its consumers never receive
# them. The messages are large because NATS repairs the damage while the block is the last one. Each key
# has a final read of its own, on a random replica. Most runs end in a violation.
version: 1
name: nats-7549
target: {kind: nats, nodes: 3, config: {version: "2.12.1", sync_interval: always}}
workload:
  kind: stream
  consumers: 0
  keys: {count: 12}
  value: 64KiB
  load: {rate: 50/s}
timeline:
  warmup: 500ms
  baseline: 6s
  faults:
    - {at: 0s, disk.damage: {on: follower, how: flip, file: "jetstream/$G/streams/*/msgs/1.blk"}}
  recovery: 6s
seed: 1
