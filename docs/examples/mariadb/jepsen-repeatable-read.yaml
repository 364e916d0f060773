# The control, which passes: --set workload.isolation=serializable
extends: txn.yaml
name: mariadb-jepsen-repeatable-read
description: Without any fault, InnoDB's repeatable read allows lost updates and reads that are not repeatable.
target:
  # Off is the default of MariaDB 10.11. With it on, InnoDB aborts a transaction that would lose an update.
  command: mariadbd --defaults-file=/run/my.cnf --loose-innodb-snapshot-isolation=OFF
workload: {isolation: repeatable read, mix: {transact: 75%, query: 25%}}
timeline: {baseline: 10s, faults: [], recovery: 0s}
expect: [snapshot isolation]
