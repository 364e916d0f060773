# Needs MinIO, which Debian does not package. From conda-forge:
#   sudo micromamba create -p /opt/minio -c conda-forge minio-server
# For another build: --set target.env.PATH=DIR/bin
version: 1
name: minio-distributed
description: One of four MinIO nodes crashes. Acknowledged objects survive, and reads stay linearizable.
target:
  kind: exec
  nodes: 4
  port: 9000
  client: {s3: {bucket: example}}
  auth: {user: example, password: example-secret-key} # the access key and the secret key
  guarantees: {consistency: linearizable, durability: always}
  start_timeout: 3m # a lock of the crashed node can block its key for two minutes
  env:
    PATH: /opt/minio/bin
    MINIO_ROOT_USER: example
    MINIO_ROOT_PASSWORD: example-secret-key
    MINIO_UPDATE: "off" # no check for updates
    MINIO_BROWSER: "off"
  command: minio server --address :{port} http://n{1...4}:{port}{data}/drive
  ready: {http: ":9000/minio/health/cluster", match: "^"} # with a match, the status must be 200
workload:
  keys: {count: 20}
  mix: {get: 50%, put: 30%, cas: 20%}
  load: {rate: 20/s}
  timeout: 10s # a write that the client abandons can lose the old object: see failed-overwrite.yaml
timeline:
  warmup: 5s # until every node has connected to all drives
  baseline: 3s
  faults: [{at: 0s, process.kill: {on: n2, restart: 2s}}]
  recovery: 15s
expect: [linearizable, no acknowledged write is lost]
