version: 1
name: redis-distant-clients-in-burst
extends: ./systems/redis.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, net.delay: {from: n1, to: client, add: 6ms}}
  load: [{at: 0s, for: 6s, rate: 4x}]
