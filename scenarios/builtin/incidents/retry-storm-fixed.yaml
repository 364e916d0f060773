# Load shedding ends a retry storm
#
# Once the storm of retry-storm has lasted 6 s, the nodes restart with a queue that is bounded by
# time. They then commit only writes that a client still waits for.
extends: retry-storm
name: retry-storm-fixed
timeline:
  fixes:
    - {at: 8s, node.restart: {on: all, config: {drop_abandoned: true, max_queue_wait: 100ms}}}
  recovery: 16s
expect:
  - linearizable
  - no acknowledged write is lost
  - recovery before the fix is metastable
  - recovers
