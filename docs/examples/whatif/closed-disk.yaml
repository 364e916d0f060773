# One client waits for the host's own disk; brownout emulates nothing.
# Without the bottleneck: --appendfsync no in the command
version: 1
name: closed-disk
target:
  kind: exec
  nodes: 1
  command: redis-server --port {port} --dir {data} --protected-mode no --appendonly yes --appendfsync always
  port: 6379
  client: redis
workload: {mix: {put: 100%}, load: {closed: true, clients: 1}}
timeline: {warmup: 2s, baseline: 6s}
