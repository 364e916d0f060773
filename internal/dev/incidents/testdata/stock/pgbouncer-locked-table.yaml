version: 1
name: pgbouncer-locked-table
extends: ./systems/pgbouncer.yaml
timeline:
  actions:
    - at: 0s
      for: 6s
      exec:
        on: n1
        command: |
          for i in $(seq 20); do
            echo 'begin; lock pgbench_accounts; select pg_sleep(0.15); commit; select pg_sleep(0.15);'
          done | psql >/dev/null
