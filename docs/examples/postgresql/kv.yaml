# Debian: apt install postgresql-15. For another build: --set target.env.PATH=DIR/bin
version: 1
name: postgresql-kv
description: The primary loses power under a checked key-value load. With synchronous_commit=on, no write is lost.
target:
  kind: exec
  port: 5432
  client: postgres
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  files:
    run/postgresql.conf: |
      listen_addresses = '*'
      hba_file = '/run/hba.conf'
      recovery_init_sync_method = syncfs
      wal_keep_size = 256MB
    run/hba.conf: |
      local all all trust
      host all,replication all all trust
  command: postgres -c config_file=/run/postgresql.conf -c synchronous_commit=on
  groups:
    primary: {nodes: 1, init: initdb -U postgres}
    standby: {nodes: 2, after: primary, init: "pg_basebackup -h {primary.ip} -D {data}/pg -R -c fast"}
workload:
  keys: {count: 1000}
  mix: {put: 70%, get: 30%}
  load: {rate: 200/s}
timeline:
  baseline: 2s
  faults: [{at: 0s, power.loss: {on: primary, restart: 500ms}}]
  recovery: 4s
expect: [no acknowledged write is lost]
