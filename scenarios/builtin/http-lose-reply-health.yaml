# etcd answers health checks, and a fifth of the replies are lost
#
# The connection is reset instead. Requests for /version succeed.
version: 1
name: http-lose-reply-health
target: {kind: etcd, nodes: 1}
workload:
  kind: http
  load: {rate: 100/s, clients: 16}
  requests:
    - {name: health, path: /health}
    - {name: version, path: /version}
timeline:
  baseline: 3s
  faults:
    - {at: 0s, for: 5s, http.lose_reply: {to: n1, path: /health, mode: reset, percent: 20%}}
  recovery: 3s
expect:
  - errors(health) during f1 > 10%
  - errors(version) during f1 = 0
seed: 1
