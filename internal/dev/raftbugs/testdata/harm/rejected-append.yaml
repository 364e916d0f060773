# A follower's append times out, so it rejects a pipelined request.
version: 1
name: rejected-append
extends: ../operated.yaml
timeline:
  faults:
    - {at: 0s, for: 2s, disk.hang: {on: follower 1}}
  recovery: 10s
