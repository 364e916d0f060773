# What brownout hunt loads a store with, unless it is given a scenario
#
# Few keys, so that operations meet on each; all kinds of writes; and clients that ask any
# node, as one that was cut off does not know that it leads no more. The hunt adds the faults.
version: 1
name: hunt
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 12}
  mix: {get: 45%, put: 15%, cas: 5%, append: 20%, delete: 15%}
  load: {rate: 300/s, clients: 24}
  endpoints: any
  timeout: 1s
timeline: {baseline: 1s}
expect: [linearizable, no acknowledged write is lost]
seed: 1
