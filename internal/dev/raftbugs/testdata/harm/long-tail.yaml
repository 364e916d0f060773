# The old leader has more uncommitted entries than its successor commits.
version: 1
name: long-tail
extends: ../scenario.yaml
timeline:
  load:
    - {at: 0s, for: 1s, rate: 400/s}
    - {at: 1s, for: 5s, rate: 10/s}
  faults:
    - {at: 200ms, for: 3s, net.partition: {isolate: leader, plane: peer}}
    - {at: 3200ms, for: 3s, net.partition: {isolate: leader, plane: peer}}
  recovery: 3s
