# A queue that is bounded by time lets a cold cache fill
#
# Once the failure of cold-cache has lasted 6 s, the node restarts with a limit on queueing. It then
# refuses the misses that it cannot load in time, and each of the others fills the cache.
extends: cold-cache
name: cold-cache-fixed
timeline:
  fixes:
    - {at: 7s, node.restart: {on: n1, config: {max_queue_wait: 100ms}}}
  recovery: 14s
expect:
  - linearizable
  - no acknowledged write is lost
  - recovery before the fix is metastable
  - recovers
