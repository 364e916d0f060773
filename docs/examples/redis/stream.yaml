# Debian: apt install redis-server python3
version: 1
name: redis-stream
description: One Redis server loses power under a stream load. With appendfsync always, no message is lost.
target:
  kind: exec
  nodes: 1
  port: 6379
  command: redis-server --dir {data} --protected-mode no --save "" --appendonly yes --appendfsync always
  client: python3 ./client.py
  guarantees: {stream: always}
workload:
  kind: stream
  load: {rate: 100/s}
timeline:
  baseline: 3s
  faults: [{at: 0s, power.loss: {on: n1, restart: 500ms}}]
  recovery: 4s
