version: 1
name: fields
target:
  kind: exec
  command: server
  port: 80
  client:
    http:
      get: {path: "/{key}"}
      put: {path: "/{key}", body: "{value}"}
      delete: {path: "/{key}"}
timeline: {baseline: 5s}
