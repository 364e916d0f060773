# The nodes are 5 ms apart.
# Without the bottleneck: --set 'network={}'
version: 1
name: peer-links
target: {kind: etcd, disk: slowfs}
network: {delays: [{between: all, delay: 5ms}]}
workload: {load: {rate: 300/s}}
timeline: {warmup: 2s, baseline: 6s}
