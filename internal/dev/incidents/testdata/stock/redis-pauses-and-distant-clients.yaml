version: 1
name: redis-pauses-and-distant-clients
extends: ./systems/redis.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, process.pause: {on: n1, length: 100ms, every: 500ms}}
    - {at: 0s, for: 6s, net.delay: {from: n1, to: client, add: 10ms}}
