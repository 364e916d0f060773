version: 1
name: mystore
target:
  kind: exec
  nodes: 1
  command: ./store --listen {ip}:7000 --data {data}
  port: 7000
  client: python3 ./client.py
  ready: {http: ":7000/"}
workload: {load: {rate: 100/s}}
timeline:
  baseline: 3s
  faults: [{at: 1s, power.loss: {on: n1, restart: 500ms}}]
  recovery: 3s
expect: [no acknowledged write is lost]
