version: 1
name: java-heap-leak
extends: ./systems/java.yaml
target:
  groups:
    app:
      command: java -XX:+PreserveFramePointer -XX:+UseSerialGC -Xms96m -Xmx96m -Xmn16m ./systems/App.java
  setup:
    - {on: app, command: "curl -sf 'n1:8080/recommend?[1-300]' > /dev/null"}
    - {on: app, command: "jcmd 0 Compiler.perfmap && test -s /tmp/perf-*.map"}
workload:
  load: {rate: 50/s}
  requests: [{name: recommend, path: /recommend}]
timeline:
  actions: [{at: 0s, for: 5s, exec: {on: n1, command: "curl -sf n1:8080/incident"}}]
