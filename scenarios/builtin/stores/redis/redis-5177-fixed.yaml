# redis-check-aof in the start script lets Redis start after a power failure
#
# This is redis-5177 with the remedy that Redis's error message names. The repair removes only
# the last write, which was never acknowledged. It needs Redis 7 or later.
version: 1
name: redis-5177-fixed
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  command:
    - sh
    - -c
    - |
      echo y | redis-check-aof --fix {data}/appendonlydir/appendonly.aof.manifest
      exec redis-server --dir {data} --protected-mode no --save "" --appendonly yes --appendfsync always
workload: {load: {rate: 100/s}}
timeline:
  baseline: 3s
  faults:
    - {at: 0s, disk.torn: {on: n1, prefix: 0%, tail: zeros, restart: 500ms}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 42
