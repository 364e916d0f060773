version: 1
name: fields
target:
  kind: exec
  command: server
  port: 80
workload:
  requests: [{path: "/orders/{id}", method: PUT, body: "{value}", verify: {path: "/orders/{id}"}}, {path: /}]
timeline: {baseline: 5s}
