extends: ./failover.yaml
name: slow-failover
description: The same faults, for a store that needs longer to fail over or to take a node back.
timeline:
  faults:
    - {at: 0s, for: 10s, process.kill: {on: leader}}
    - {at: 14s, for: 10s, process.pause: {on: leader}}
    - {at: 27s, for: 10s, net.partition: {isolate: leader}}
