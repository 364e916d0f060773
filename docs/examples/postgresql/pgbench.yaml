# Debian: apt install postgresql. For another build: --set target.env.PATH=DIR/bin
version: 1
name: postgresql-pgbench
target:
  kind: exec
  port: 5432
  leader: primary
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  files: {run/hba.conf: "local all all trust\nhost all,replication all all trust"}
  command: postgres -c listen_addresses=* -c hba_file=/run/hba.conf -c wal_keep_size=256MB -c synchronous_standby_names='ANY 1 (*)'
  ready: {command: pg_isready}
  groups:
    primary: {nodes: 1, init: initdb -U postgres}
    standby: {nodes: 2, after: primary, init: "pg_basebackup -h {primary.ip} -D {data}/pg -R -c fast"}
  setup: [{on: primary, command: pgbench -i}]
workload:
  command: pgbench -h {leader} -U postgres -c 4 -R 100 -T {duration} -P 1 postgres
timeline:
  baseline: 4s
  faults: [{at: 0s, for: 4s, net.delay: {from: primary, to: standby, add: 20ms}}]
  recovery: 4s
