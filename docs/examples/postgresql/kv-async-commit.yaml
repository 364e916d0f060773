extends: kv.yaml
name: postgresql-kv-async-commit
description: With synchronous_commit=off, a power loss drops the commits that the WAL writer has not flushed yet.
target:
  # The default wal_writer_delay of 200ms loses writes too, but fewer, and in some runs none.
  command: postgres -c config_file=/run/postgresql.conf -c synchronous_commit=off -c wal_writer_delay=10s
