version: 1
name: go-audit-volume
extends: ./systems/go.yaml
target:
  disk: slowfs
  setup:
    - {on: app, command: "curl -sf 'n1:8080/audit?[1-20]' > /dev/null"}
workload:
  load: {rate: 35/s}
  requests: [{name: audit, path: /audit}]
timeline:
  faults:
    - {at: 0s, for: 5s, disk.delay: {on: n1, op: fsync, add: 16ms}}
