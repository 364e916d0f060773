# Debian: apt install etcd-server. Before the first run, create images.tar with: sh build-image.sh
# For another build: sh build-image.sh DIR/bin/etcd
version: 1
name: compose-etcd
target: {kind: compose, file: ./compose.yaml, images: [./images.tar], port: 2379, client: etcd}
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: etcd2, op: fsync, add: 20ms}}
    - {at: 3s, process.kill: {on: leader, restart: 1s}}
  recovery: 4s
expect: [linearizable, no acknowledged write is lost]
