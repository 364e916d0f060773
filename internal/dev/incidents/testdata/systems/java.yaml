version: 1
name: java
target:
  kind: exec
  port: 8080
  start_timeout: 2m
  disk: plain
  groups:
    app:
      command: java -XX:+PreserveFramePointer -XX:+UseSerialGC -Xms256m -Xmx256m ./App.java
workload: {kind: http, endpoints: app, timeout: 3s, load: {rate: 40/s, clients: 24}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
