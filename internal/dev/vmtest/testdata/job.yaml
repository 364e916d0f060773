# The run lasts until its job ends.
version: 1
name: job
target: {kind: redis, nodes: 1, disk: plain}
workload: {keys: {count: 2}, load: {rate: 2/s}, timeout: 5s}
timeline: {warmup: 0s, baseline: 10m}
