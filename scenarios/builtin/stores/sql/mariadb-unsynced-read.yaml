# MariaDB lets a query read a commit that a power loss then undoes
#
# Without a binary log, trx_t::commit_in_memory (InnoDB's trx0trx.cc, 10.11) makes a commit visible
# and releases its locks before the log is synced. The writer waits for the fsync, but a reader does
# not. No acknowledged write is lost. The run passes with --set 'workload.mix={transact: 100%}'.
# It needs Debian's mariadb-server.
version: 1
name: mariadb-unsynced-read
target:
  kind: exec
  nodes: 1
  port: 3306
  client: mysql
  env: {PATH: /usr/sbin}
  init: >-
    mariadb-install-db --no-defaults --datadir={data} --skip-test-db
    --innodb-log-file-size=8M --innodb-use-native-aio=0 --innodb-flush-method=fsync
  command: >-
    mariadbd --no-defaults --datadir={data} --socket=/run/mysql.sock --skip-name-resolve --skip-grant-tables
    --innodb-log-file-size=8M --innodb-use-native-aio=0 --innodb-flush-method=fsync
workload:
  kind: txn
  isolation: serializable
  mix: {transact: 20%, query: 80%}
  load: {rate: 100/s}
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 1s, disk.hang: {on: n1, op: fsync, file: ib_logfile0}}
    - {at: 700ms, power.loss: {on: n1, restart: 1s}}
  recovery: 3s
expect:
  - serializable
  - no acknowledged write is lost
seed: 1
