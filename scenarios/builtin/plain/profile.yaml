# Reads and writes of small values: the default workload of brownout profile
version: 1
name: profile
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 1000}
  value: 256B
  mix: {get: 50%, put: 50%}
  timeout: 1s
timeline: {baseline: 1s}
seed: 1
