# Retries keep a store down after a short stall has ended: a metastable failure
#
# The store commits about 350 writes a second and is offered 180. A 2 s stall queues more writes
# than it can commit within the clients' timeout. From then on each write times out and is sent
# four times, and the store spends all its time on writes that nobody waits for.
# retry-storm-fixed ends the failure; docs/write/expectations.md explains both.
version: 1
name: retry-storm
target:
  kind: kvserver
  nodes: 3
  config: {max_batch: 4}
  resources: {disk: {latency: 10ms}}
workload:
  keys: {count: 1000}
  mix: {get: 10%, put: 90%}
  load: {rate: 200/s}
  timeout: 500ms
  retries: 3
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: all, op: fsync, add: 200ms}}
  recovery: 10s
expect:
  - linearizable
  - no acknowledged write is lost
  - recovery is metastable
seed: 42
