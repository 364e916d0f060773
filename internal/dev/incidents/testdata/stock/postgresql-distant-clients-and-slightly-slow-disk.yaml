version: 1
name: postgresql-distant-clients-and-slightly-slow-disk
extends: ./systems/postgresql.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, net.delay: {from: n1, to: client, add: 40ms}}
    - {at: 0s, for: 6s, disk.delay: {on: n1, add: 4ms}}
