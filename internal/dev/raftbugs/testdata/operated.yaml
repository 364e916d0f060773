# The service on hashicorp/raft, with a hash of its state and the commands of an operator. It needs curl.
extends: ./scenario.yaml
name: raftbugs-operated
target:
  position: {hash: hash}
  env: {RAFT_APPENDS_TIME_OUT: "true"}
  actions:
    leader.move: curl -fsS -m 3 -X POST http://{ip}:8080/leader/{node.name}
    member.add:
      command: curl -fsS -m 3 -X POST http://{ip}:8080/members/{node.name}
      env: {RAFT_IS_ADDED: "true"}
    member.remove:
      command: curl -fsS -m 3 -X DELETE http://{ip}:8080/members/{node.name}
      verify: curl -fsS -m 3 http://{ip}:8080/removed/{node.name}
