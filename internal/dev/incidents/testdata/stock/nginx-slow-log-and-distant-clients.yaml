version: 1
name: nginx-slow-log-and-distant-clients
extends: ./systems/nginx.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: n1, add: 8ms, op: open}}
    - {at: 0s, for: 6s, net.delay: {from: n1, to: client, add: 8ms}}
