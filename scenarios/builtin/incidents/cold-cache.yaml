# A cache that a restart has emptied never fills again: a metastable failure
#
# With a warm cache the store serves 600 reads a second. Behind the cache it loads only 200. After
# the restart, misses queue for longer than their timeout, so they fail without filling the cache,
# and the next reads of the same keys miss again. No client retries.
# cold-cache-fixed ends the failure; docs/write/expectations.md explains both.
version: 1
name: cold-cache
target: {kind: kvserver, nodes: 1, config: {cache_miss: 5ms, cache_timeout: 200ms}}
workload:
  keys: {count: 500}
  mix: {get: 95%, put: 5%}
  load: {rate: 600/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, process.kill: {on: n1, restart: 500ms}}
  recovery: 10s
expect:
  - linearizable
  - no acknowledged write is lost
  - recovery is metastable
seed: 42
