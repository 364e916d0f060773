version: 1
name: etcd
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 150/s}}
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
