version: 1
name: java-token-rotation
extends: ./systems/java.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/account?[1-300]' > /dev/null"}
    - {on: app, command: "jcmd 0 Compiler.perfmap && test -s /tmp/perf-*.map"}
workload:
  load: {rate: 50/s}
  requests: [{name: account, path: /account}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
