# A CPU limit throttles the nodes.
# Without the bottleneck: --set 'target.resources={}'
version: 1
name: quota
target: {kind: kvserver, resources: {cpu: 100m}}
workload: {load: {rate: 500/s}}
timeline: {warmup: 2s, baseline: 6s}
