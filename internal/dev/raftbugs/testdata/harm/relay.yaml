# A node that lags returns just as the leader is cut off.
version: 1
name: relay
extends: ../scenario.yaml
timeline:
  faults:
    - {at: 0s, for: 1s, net.partition: {isolate: one follower, plane: peer}}
    - {at: 1s, for: 3s, net.partition: {isolate: leader, plane: peer}}
    - {at: 4s, for: 1500ms, net.partition: {isolate: leader, plane: peer}}
    - {at: 7s, for: 3s, net.partition: {isolate: leader, plane: peer}}
  recovery: 2s
