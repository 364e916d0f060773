version: 1
name: python-bandwidth-cap
extends: ./systems/python.yaml
target:
  groups:
    service:
      replica: false
      command: ./systems/app
  setup:
    - {on: app, command: "curl -sf 'n1:8080/browse?[1-20]' > /dev/null"}
workload:
  load: {rate: 30/s}
  requests: [{name: browse, path: /browse}]
timeline:
  faults:
    - {at: 0s, for: 5s, net.rate: {from: n2, to: n1, limit: 20Mbit/s}}
