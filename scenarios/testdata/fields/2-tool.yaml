version: 1
name: fields
target:
  kind: exec
  command: server
  port: 80
  ready: {command: status}
  leader: {command: role}
  position: {command: offset}
  metrics: {endpoint: ":9100/metrics"}
  show: [/etc/hosts]
  setup: [{command: prepare}]
  groups:
    db: {nodes: 3, ready: {command: status}, leader: {command: role}, position: {command: offset}}
workload: {command: bench}
timeline: {baseline: 5s}
