version: 1
name: java-token-rotation-and-distant-service
extends: ./systems/java.yaml
target:
  groups:
    service:
      replica: false
      command: ./systems/app
  setup:
    - {on: app, command: "curl -sf 'n1:8080/checkout?[1-300]' > /dev/null"}
    - {on: app, command: "jcmd 0 Compiler.perfmap && test -s /tmp/perf-*.map"}
workload:
  load: {rate: 50/s}
  requests: [{name: checkout, path: /checkout}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
  faults:
    - {at: 0s, for: 5s, net.delay: {from: n2, to: n1, add: 22ms}}
