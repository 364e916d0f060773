# For brownout crashtest and brownout hunt. Debian: apt install redis-server
version: 1
name: redis-cluster-search
description: A Redis Cluster without replicas has no failover, so every acknowledged write must survive.
target:
  kind: redis
  nodes: 3
  config:
    shards: 3
    appendfsync: always
    conf: |
      cluster-require-full-coverage no
      auto-aof-rewrite-min-size 32kb
workload:
  keys: {count: 12}
  mix: {get: 45%, put: 15%, cas: 5%, append: 20%, delete: 15%}
  load: {rate: 200/s}
timeline:
  baseline: 2s
  faults: [{at: 0s, power.loss: {on: all, restart: 200ms}}]
  recovery: 3s
expect: [linearizable, no acknowledged write is lost]
