# etcd's health check is slow, and the rest of its HTTP API is not
#
# Only requests for /health are delayed.
version: 1
name: http-delay-health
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
    - {at: 0s, for: 5s, http.delay: {to: n1, path: /health, add: 100ms}}
  recovery: 3s
expect:
  - p50(health) during f1 > 100ms
  - p50(version) during f1 < 50ms
seed: 1
