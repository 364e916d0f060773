version: 1
name: node-flag-document-and-slow-volume
extends: ./systems/node.yaml
target:
  disk: slowfs
  setup:
    - {on: app, command: "curl -sf 'n1:8080/order?[1-200]' > /dev/null"}
workload:
  load: {rate: 18/s}
  requests: [{name: order, path: /order}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
  faults:
    - {at: 0s, for: 5s, disk.delay: {on: n1, op: fsync, add: 12ms}}
