# A load balancer silently drops idle connections to Redis, and the next requests hang
#
# The idle timeout is shorter than Redis's keepalive interval of 300 s, as in weakforced#313.
# Here it is 2 s instead of minutes. Each request on a dropped connection times out, so the
# run fails. It passes with keepalives from either end: --set workload.keepalive=1s, or
# --set 'target.config.conf=tcp-keepalive 1'.
version: 1
name: redis-idle-timeout
target: {kind: redis, nodes: 1}
workload:
  keys: {count: 100}
  load: {rate: 100/s, clients: 300} # fixed pool: so many that each connection is idle for over 2 s
  keepalive: never
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, for: 4s, net.halfopen: {from: client, to: n1, idle: 2s}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - errors during net.halfopen = 0
  - time_to_recover(net.halfopen) < 2s
seed: 42
