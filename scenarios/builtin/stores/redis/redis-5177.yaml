# Redis does not start after a power failure leaves zeros in its append-only file
#
# https://github.com/redis/redis/issues/5177. The file's size reached the disk, but the end of its
# last write did not. aof-load-truncated covers only a file that is too short, so Redis exits
# with "Bad file format" and the run fails. redis-5177-fixed repairs the file first.
version: 1
name: redis-5177
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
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
