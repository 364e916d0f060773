# A fifth of etcd's health checks get 503
#
# A load balancer would see this node flap. Requests for /version succeed.
version: 1
name: http-error-health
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
    - {at: 0s, for: 5s, http.error: {to: n1, path: /health, status: 503, percent: 20%}}
  recovery: 3s
expect:
  - errors(health) during f1 > 10%
  - errors(version) during f1 = 0
seed: 1
