version: 1
name: python-noisy-neighbour
extends: ./systems/python.yaml
target:
  setup:
    - {on: app, command: "curl -sf 'n1:8080/page?[1-20]' > /dev/null"}
workload:
  load: {rate: 25/s}
  requests: [{name: page, path: /page}]
timeline:
  faults:
    - {at: 0s, for: 5s, cpu.contend: {on: n1, burners: 6, weight: 6144}}
