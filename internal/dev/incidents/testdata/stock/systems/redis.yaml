version: 1
name: redis
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  command: redis-server --dir {data} --protected-mode no --save "" --enable-debug-command local
workload: {load: {rate: 150/s}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
