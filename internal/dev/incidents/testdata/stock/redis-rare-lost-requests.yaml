version: 1
name: redis-rare-lost-requests
extends: ./systems/redis.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, net.loss: {from: client, to: n1, percent: 2%}}
