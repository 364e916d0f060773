version: 1
name: pgbouncer
target:
  kind: exec
  port: 5432
  disk: plain
  leader: db
  env: {PATH: "/usr/lib/postgresql/15/bin:/usr/sbin:/usr/bin", PGDATA: "{data}/pg", PGUSER: postgres}
  groups:
    db:
      nodes: 1
      init: initdb -U postgres --no-sync && echo 'host all all all trust' >> {data}/pg/pg_hba.conf
      command: postgres -c listen_addresses=*
      ready: {command: pg_isready}
    pool:
      nodes: 1
      replica: false
      after: db
      command: /usr/sbin/pgbouncer /run/pgbouncer.ini
      files:
        run/pgbouncer.ini: |
          [databases]
          postgres = host={db.ip} user=postgres
          [pgbouncer]
          listen_addr = *
          listen_port = 5432
          auth_type = any
          pool_mode = transaction
  setup: [{on: db, command: pgbench -i -q}]
workload:
  command: pgbench -h n2 -U postgres -n -S -c 12 -R 100 -T {duration} postgres
timeline: {warmup: 1s, baseline: 4s, recovery: 1s}
