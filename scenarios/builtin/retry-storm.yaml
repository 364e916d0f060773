# Retries keep a store down after a short stall has ended: a metastable failure
#
# The store commits about 150 writes a second and is offered 90. A 2 s stall queues more writes
# than it can commit within the clients' timeout. From then on each write times out and is sent
# four times, and the store spends all its time on writes that nobody waits for.
# retry-storm-fixed ends the failure; docs/guides/metastability.md explains both.
version: 1
name: retry-storm
target:
  kind: kvserver
  nodes: 3
  config: {max_batch: 1}
  resources: {disk: {latency: 5ms}}
workload:
  keys: {count: 1000}
  mix: {get: 10%, put: 90%}
  load: {rate: 100/s, clients: 512}
  timeout: 300ms
  retries: 3
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: all, op: fsync, add: 50ms}}
  recovery: 10s
expect:
  - linearizable
  - no acknowledged write is lost
  - recovery is metastable
seed: 42
