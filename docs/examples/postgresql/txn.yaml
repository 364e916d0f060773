# Debian: apt install postgresql-15. For another build: --set target.env.PATH=DIR/bin
version: 1
name: postgresql-txn
description: PostgreSQL's repeatable read is snapshot isolation, and its commits survive a power loss.
target:
  kind: exec
  nodes: 1
  port: 5432
  client: postgres
  auth: {user: postgres}
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg"}
  init: initdb -U postgres && echo 'host all all all trust' >> {data}/pg/pg_hba.conf
  command: postgres -c listen_addresses=* -c recovery_init_sync_method=syncfs
workload: {kind: txn, isolation: repeatable read, load: {rate: 300/s}}
timeline:
  baseline: 4s
  faults: [{at: 0s, power.loss: {on: n1, restart: 500ms}}]
  recovery: 5s
expect: [snapshot isolation, no acknowledged write is lost]
