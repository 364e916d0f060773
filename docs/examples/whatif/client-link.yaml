# The clients are 2 ms from the node.
# Without the bottleneck: --set 'network={}'
version: 1
name: client-link
target:
  kind: exec
  nodes: 1
  command: redis-server --port {port} --dir {data} --protected-mode no --appendonly yes --appendfsync always
  port: 6379
  client: redis
network: {delays: [{between: [client, all], delay: 2ms}]}
workload: {load: {rate: 300/s}}
timeline: {warmup: 2s, baseline: 6s}
