version: 1
name: kvserver-3000-delay
target: {kind: kvserver, nodes: 3}
workload: {mix: {get: 50%, put: 50%}, load: {rate: 3000/s, clients: 64}}
timeline:
  warmup: 1s
  baseline: 10s
  faults: [{at: 0s, for: 4s, disk.delay: {on: one follower, add: 10ms}}]
  recovery: 1s
