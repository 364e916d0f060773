# A candidate that lags asks for votes while the other follower has just restarted, and so knows no leader.
version: 1
name: lagging-candidate
extends: ../scenario.yaml
timeline:
  faults:
    - {at: 0s, for: 1500ms, net.partition: {isolate: n3, plane: peer}}
    - {at: 1500ms, for: 3s, net.partition: {isolate: n1, plane: peer}}
    - {at: 1500ms, process.kill: {on: n2, restart: 100ms}}
  recovery: 1s
