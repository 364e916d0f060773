version: 1
name: node-lossy-link
extends: ./systems/node.yaml
target:
  groups:
    service:
      replica: false
      command: ./systems/app
  setup:
    - {on: app, command: "curl -sf 'n1:8080/pay?[1-200]' > /dev/null"}
workload:
  load: {rate: 60/s}
  requests: [{name: pay, path: /pay}]
timeline:
  faults:
    - {at: 0s, for: 5s, net.loss: {from: n2, to: n1, percent: 10%}}
