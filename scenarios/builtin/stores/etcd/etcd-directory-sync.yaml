# etcd loses its data directory on a file system that guarantees only what POSIX does
#
# bootstrap (etcdserver/bootstrap.go, 3.7.4) creates the data directory and member/ with
# fileutil.TouchDirAll, which syncs no parent. After the power loss, etcd starts empty. ext4 and xfs
# keep these names, so the run passes with --set 'timeline.faults[0].power.loss.names=ordered'.
version: 1
name: etcd-directory-sync
target: {kind: etcd, nodes: 1, config: {heartbeat: 20ms, election: 200ms}}
workload: {load: {rate: 50/s}}
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, power.loss: {on: n1, names: synced, restart: 200ms}}
  recovery: 2s
expect:
  - no acknowledged write is lost
seed: 1
