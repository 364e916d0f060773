# PostgreSQL does not start after a crash while it created its lock file
#
# CreateLockFile (PostgreSQL 15, miscinit.c) creates postmaster.pid and then writes it. A crash
# between both leaves an empty file, which the next start cannot tell from that of a server that is
# starting. By design, it exits until an operator removes the file. No data are lost.
# The run passes if the kill follows the write: --set 'timeline.faults[1].when.op=write'.
# It needs Debian's postgresql-15.
version: 1
name: postgresql-empty-lock
target:
  kind: exec
  nodes: 1
  port: 5432
  client: postgres
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  init: initdb -U postgres --no-sync && echo 'host all all all trust' >> {data}/pg/pg_hba.conf
  command: postgres -c listen_addresses=* -c recovery_init_sync_method=syncfs
workload: {load: {rate: 100/s}}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, process.kill: {on: n1, restart: 200ms}}
    - when: {on: n1, op: create, file: postmaster.pid, hold: after, after: f1, within: 2s}
      process.kill: {on: n1, restart: 200ms}
  recovery: 3s
expect:
  - no acknowledged write is lost
seed: 1
