# All nodes lose power, and then each node restarts alone.
version: 1
name: power
extends: ../scenario.yaml
timeline:
  faults:
    - {at: 2s, power.loss: {on: all, restart: 300ms}}
    - {at: 6s, process.kill: {on: n1, restart: 300ms}}
    - {at: 9s, power.loss: {on: all, restart: 300ms}}
  recovery: 4s
