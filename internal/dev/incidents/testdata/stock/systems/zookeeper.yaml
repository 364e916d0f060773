version: 1
name: zookeeper
target: {kind: zookeeper, nodes: 1}
workload: {load: {rate: 100/s}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
