# NATS forgets a stream when its servers are killed
#
# After all servers of NATS 2.10.20 are killed, JetStream's metadata lacks the stream, although every
# write was synced (nats-server#6888). brownout creates it again, as an application would, and it is
# empty. The scenario has no consumers, so the stream is the last entry of the metadata log. The run ends
# in a violation. It passes with --set target.config.version=2.10.23.
version: 1
name: nats-6888
target: {kind: nats, nodes: 3, config: {version: "2.10.20", sync_interval: always}}
workload:
  kind: stream
  consumers: 0
  load: {rate: 50/s}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, process.kill: {on: all, restart: 500ms}}
  recovery: 12s
seed: 1
