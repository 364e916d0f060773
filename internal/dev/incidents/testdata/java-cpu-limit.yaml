version: 1
name: java-cpu-limit
extends: ./systems/java.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/suggest?[1-300]' > /dev/null"}
    - {on: app, command: "jcmd 0 Compiler.perfmap && test -s /tmp/perf-*.map"}
workload:
  load: {rate: 50/s}
  requests: [{name: suggest, path: /suggest}]
timeline:
  faults:
    - {at: 0s, for: 5s, cpu.quota: {on: n1, of_demand: 110%}}
