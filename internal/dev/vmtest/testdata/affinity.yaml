version: 1
name: affinity
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  start_timeout: 60s
  command: sh -c 'sleep 1; grep Cpus_allowed_list /proc/self/status; exec redis-server --protected-mode no'
workload: {keys: {count: 2}, load: {rate: 10/s, clients: 2}, timeout: 5s}
timeline: {warmup: 0s, baseline: 1s, recovery: 0s}
