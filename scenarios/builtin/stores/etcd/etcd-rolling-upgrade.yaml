# A rolling upgrade of etcd from 3.6 to 3.7 under load
#
# The followers restart first, one at a time. The leader hands over and restarts last. Each node
# must report the new version and catch up before the next one stops. Requests that are in flight
# on a stopping node may fail. Build both versions first: brownout target build etcd@3.6 etcd@3.7
version: 1
name: etcd-rolling-upgrade
target: {kind: etcd, nodes: 3, config: {version: "3.6"}}
workload:
  keys: {count: 200}
  mix: {get: 50%, put: 40%, cas: 10%}
  load: {rate: 200/s}
  endpoints: any
  timeout: 2s
timeline:
  warmup: 1s
  baseline: 3s
  actions:
    - {at: 0s, node.restart: {on: all, config: {version: "3.7"}, pause: 1s}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - errors during node.restart < 5%
  - errors in recovery = 0
  - recovers
