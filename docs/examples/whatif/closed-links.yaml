# A closed loop waits for the links between nodes.
# Without the bottleneck: --set 'network={}'
version: 1
name: closed-links
target: {kind: etcd, disk: slowfs}
network: {delays: [{between: all, delay: 3ms}]}
workload: {load: {closed: true, clients: 8}}
timeline: {warmup: 2s, baseline: 6s}
