# Redis does not start after an fsync of its AOF directory failed
#
# At the end of a rewrite, Redis 7.0.15 renames the new manifest into place and syncs the directory.
# If that fsync fails, backgroundRewriteDoneHandler (aof.c) deletes the new base file, which the
# manifest already names. Redis keeps serving, but its next start fails, even without a power loss.
# The run passes if the manifest's own fsync fails instead:
# --set 'timeline.faults[0].disk.error.file=*.manifest'.
version: 1
name: redis-directory-fsync
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 1s
  actions:
    - {at: 200ms, store.compact: {on: n1}}
  faults:
    - when: {on: n1, op: rename, file: "temp-rewriteaof-bg-*.aof", within: 1s}
      for: 1s
      disk.error: {on: n1, percent: 100%, op: fsync, file: appendonlydir}
    - {at: 2500ms, process.kill: {on: n1, restart: 200ms}}
  recovery: 2s
expect:
  - no acknowledged write is lost
seed: 1
