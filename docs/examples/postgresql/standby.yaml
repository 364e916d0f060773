# Debian: apt install postgresql. For another build: --set target.env.PATH=DIR/bin
version: 1
name: postgresql-standby
description: Half of the clients read from a standby that falls behind. Then the primary loses power.
target:
  kind: exec
  port: 5432
  client: postgres
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  command: postgres -c listen_addresses=* -c recovery_init_sync_method=syncfs -c wal_keep_size=256MB
  groups:
    primary:
      init: initdb -U postgres && echo 'host all,replication all all trust' >> {data}/pg/pg_hba.conf
    standby: {after: primary, init: "pg_basebackup -h {primary.ip} -D {data}/pg -R -c fast"}
workload: {kind: txn, isolation: repeatable read, endpoints: any, load: {rate: 200/s}}
timeline:
  baseline: 3s
  faults:
    - {at: 0s, for: 3s, net.delay: {from: primary, to: standby, add: 50ms}}
    - {at: 4s, power.loss: {on: leader, restart: 500ms}}
  recovery: 6s
# A standby may see commits in another order than the primary, which snapshot isolation forbids.
expect: [read committed, no acknowledged write is lost]
