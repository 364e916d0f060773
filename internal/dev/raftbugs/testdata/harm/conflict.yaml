# The old leader returns with uncommitted entries. The load is so light that it gets entries, and no snapshot.
version: 1
name: conflict
extends: ../scenario.yaml
workload: {load: {rate: 40/s}}
timeline:
  faults:
    - {at: 0s, for: 1500ms, net.partition: {isolate: leader, plane: peer}}
    - {at: 3s, for: 1500ms, net.partition: {isolate: leader, plane: peer}}
    - {at: 4500ms, for: 1500ms, net.partition: {isolate: leader, plane: peer}}
  recovery: 1s
