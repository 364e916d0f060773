# For brownout crashtest and brownout hunt.
# Debian: apt install postgresql-15. For another build: --set target.env.PATH=DIR/bin
version: 1
name: postgresql-search
description: Small log segments, checkpoints and table rewrites make PostgreSQL's rare file operations frequent.
target:
  kind: exec
  nodes: 1
  port: 5432
  client: postgres
  start_timeout: 2m
  env: {PATH: /usr/lib/postgresql/15/bin, PGDATA: "{data}/pg", PGUSER: postgres}
  init: >-
    initdb -U postgres --data-checksums --wal-segsize=1 &&
    echo 'host all all all trust' >> {data}/pg/pg_hba.conf
  command: >-
    postgres -c listen_addresses=* -c recovery_init_sync_method=syncfs -c shared_buffers=16MB
    -c min_wal_size=2MB -c max_wal_size=4MB
  actions:
    store.snapshot: {command: "psql -c 'select pg_switch_wal()' -c checkpoint", verify: pg_isready}
    store.compact: {command: "psql -c 'vacuum freeze brownout'", verify: pg_isready}
    store.defragment: {command: "psql -c 'vacuum full brownout'", verify: pg_isready}
workload: {kind: txn, isolation: serializable, load: {rate: 150/s}}
timeline:
  baseline: 2s
  actions:
    - {at: 0s, for: 700ms, store.snapshot: {on: n1}}
    - {at: 700ms, for: 700ms, store.compact: {on: n1}}
    - {at: 1400ms, for: 700ms, store.defragment: {on: n1}}
  faults: [{at: 3s, power.loss: {on: n1, restart: 200ms}}]
  recovery: 2s
expect: [serializable, no acknowledged write is lost]
