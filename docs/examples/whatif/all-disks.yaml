# Every node has a slow volume.
# Without the bottleneck: --set 'target.resources={}' --set target.disk=slowfs
version: 1
name: all-disks
target: {kind: etcd, resources: {disk: {latency: 5ms}}}
workload: {load: {rate: 300/s}}
timeline: {warmup: 2s, baseline: 6s}
