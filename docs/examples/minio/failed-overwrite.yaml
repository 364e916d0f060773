# A PUT that fails destroys the object that it was to replace (MinIO 2025-01-20). It needs the same installation as
# distributed.yaml.
#
# If a write reaches too few drives, MinIO undoes it on the drives that it did reach (renameData). A drive on another
# node ignores the option that restores the old object (DeleteVersionHandler), and deletes the object instead.
#
# Control: with --set workload.endpoints=n3, the run passes, because only one such drive is on another node.
extends: ./distributed.yaml
name: minio-failed-overwrite
description: Two of four MinIO nodes cannot rename files for two seconds. Overwrites fail, and the old objects are lost.
workload:
  endpoints: n1
  keys: {count: 10, preload: true}
  mix: {get: 100%, put: 0%, cas: 0%} # a later put would replace a lost object
  load: {rate: 10/s}
timeline:
  load: [{at: 200ms, for: 1.5s, mix: {put: 100%}}]
  faults: [{at: 0s, for: 2s, disk.error: {on: "n1,n2", op: rename, percent: 100%}}]
  recovery: 5s
