# n1 tries to hand over to a node that is down, steps down, and later leads again.
version: 1
name: failed-transfers
extends: ../operated.yaml
timeline:
  faults:
    - {at: 0s, process.kill: {on: n3, restart: 7s}}
    - {at: 5s, for: 2s, net.partition: {isolate: n1, plane: peer}}
  actions:
    - {at: 3s, leader.move: {on: n1, to: n3}}
    - {at: 3700ms, leader.move: {on: n1, to: n3}}
    - {at: 4400ms, leader.move: {on: n1, to: n3}}
    - {at: 10s, leader.move: {on: leader, to: n1}}
  recovery: 5s
