# The leader is paused until another node leads.
version: 1
name: pauses
extends: ../scenario.yaml
timeline:
  faults:
    - {at: 0s, process.pause: {on: leader, length: 3s}}
    - {at: 4s, process.pause: {on: leader, length: 3s}}
    - {at: 8s, process.pause: {on: leader, length: 3s}}
  recovery: 1s
