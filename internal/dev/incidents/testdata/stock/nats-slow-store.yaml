version: 1
name: nats-slow-store
extends: ./systems/nats.yaml
timeline:
  faults:
    - {at: 0s, for: 6s, code.delay: {on: n1, function: "(*stream).processJetStreamMsgWithBatch", add: 6ms}}
