# One flipped bit in a snapshot on one NATS server loses acknowledged messages
#
# A graceful restart writes a snapshot of JetStream's metadata. A bit of it is flipped on n1, which
# discards it (nats-server#7556). The other servers restart one after the other, so that n1 can become
# the metadata leader. The run then ends in a violation; it passes while n1 only follows.
version: 1
name: nats-7556
target: {kind: nats, nodes: 3, config: {version: "2.12.1", sync_interval: always}}
workload:
  kind: stream
  load: {rate: 50/s}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, process.term: {on: all, restart: 200ms}}
    - {at: 14s, disk.damage: {on: n1, how: flip, file: "jetstream/$SYS/_js_/_meta_/snapshots/*"}}
    - {at: 14s, process.kill: {on: n2, restart: 12s}}
    - {at: 14s, process.kill: {on: n3, restart: 4s}}
  recovery: 24s
seed: 1
