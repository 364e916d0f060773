version: 1
name: postgresql-batch-locks-rows
extends: ./systems/postgresql.yaml
workload:
  command: pgbench -h n1 -U postgres -n -M prepared -f ./systems/count.sql -c 16 -R 60 -T {duration} postgres
timeline:
  actions:
    - at: 0s
      for: 5s
      exec:
        on: n1
        command: |
          for batch in $(seq 16); do
            echo 'begin; update counters set hits = 0 where id < 100;'
            sleep 0.2
            echo 'commit;'
            sleep 0.1
          done | psql -q
