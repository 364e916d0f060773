# MariaDB loses a committed row when an update fails with "The table is full"
#
# One node and no crash. InnoDB's btr_cur_pessimistic_update (btr0cur.cc) reserves space, deletes the old
# record and splits the page. In a small table the reservation counts free pages anywhere in the file,
# but the split may take a page beyond its end. If the file cannot grow, the record stays deleted.
# Shrinking most rows frees such pages. The run passes without its fault.
# It needs Debian's mariadb-server.
version: 1
name: mariadb-failed-update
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
  mix: {get: 100%}
  value: 1KiB
  keys: {count: 100, dist: sequential, preload: true}
  load: {rate: 200/s, clients: 1} # fixed pool: the rows must shrink and grow in the order of their keys
timeline:
  baseline: 1s
  load:
    - {at: 0s, for: 1s, name: shrink, mix: {put: 100%}, value: 32B, keys: {count: 70}}
    - {at: 1500ms, for: 1s, name: grow, mix: {put: 100%}, value: 4KiB}
  faults:
    - {at: 1s, for: 2s, disk.error: {on: n1, op: fallocate, file: brownout.ibd, errno: ENOSPC, percent: 100%}}
  recovery: 1s
expect:
  - no acknowledged write is lost
seed: 1
