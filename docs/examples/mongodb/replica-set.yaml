# Needs MongoDB, which Debian does not package, and its Python driver. From conda-forge:
#   sudo micromamba create -p /opt/mongodb -c conda-forge mongodb pymongo
# For another build: --set target.env.PATH=DIR/bin --set 'target.client=DIR/bin/python3 ./client.py'
version: 1
name: mongodb-replica-set
description: The primary of a MongoDB replica set loses power. Majority writes survive, and reads stay linearizable.
target:
  kind: exec
  nodes: 3
  port: 27017
  # brownout has no client for MongoDB's protocol, so a client program sends the operations.
  client: /opt/mongodb/bin/python3 ./client.py
  guarantees: {consistency: linearizable, durability: always} # with the read and write concerns of client.py
  start_timeout: 2m
  env: {PATH: /opt/mongodb/bin}
  files:
    run/mongod.conf: |
      net:
        bindIpAll: true
        port: {port}
      storage:
        dbPath: {data}
        wiredTiger:
          engineConfig:
            cacheSizeGB: 0.25 # the minimum, because the three servers share this host
      replication:
        replSetName: example
        oplogSizeMB: 64
  command: mongod --config /run/mongod.conf
  setup:
    - {on: n1, command: "python3 ./admin.py initiate {peers <addr>}"}
  leader: {command: "python3 ./admin.py role {addr}"}
  position: {command: "python3 ./admin.py position {addr}", unit: ms}
workload:
  endpoints: client # the driver finds the primary
  keys: {count: 100}
  mix: {put: 50%, get: 50%}
  load: {rate: 50/s, clients: 4} # fixed pool: each client is a Python process that monitors all members
timeline:
  baseline: 3s
  # The other members elect a new primary, and the old one returns as a secondary.
  faults: [{at: 0s, power.loss: {on: leader, restart: 8s}}]
  recovery: 12s
expect: [linearizable, no acknowledged write is lost]
