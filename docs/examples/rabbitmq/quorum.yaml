# Debian: apt install rabbitmq-server. For another build: --set target.env.PATH=DIR/bin
version: 1
name: rabbitmq-quorum
description: One of three RabbitMQ nodes crashes. Quorum queues deliver every confirmed message.
target:
  kind: exec
  nodes: 3
  port: 5672
  client: amqp
  auth: {user: app, password: example-password}
  guarantees: {queue: always}
  start_timeout: 2m
  command: rabbitmq-server
  env:
    PATH: /usr/lib/rabbitmq/bin # Debian's wrapper in /usr/sbin serves only root and the user rabbitmq
    HOME: /tmp
    RABBITMQ_NODENAME: "rabbit@{name}"
    RABBITMQ_CONFIG_FILE: /run/rabbitmq.conf
    RABBITMQ_ENABLED_PLUGINS_FILE: /tmp/plugins
    RABBITMQ_MNESIA_BASE: "{data}"
    RABBITMQ_LOG_BASE: /tmp
    RABBITMQ_LOGS: "-"
    # One scheduler without busy waiting, because the nodes share the host's CPUs.
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -setcookie brownout +S 1 +sbwt none +sbwtdcpu none +sbwtdio none
    RABBITMQ_CTL_ERL_ARGS: -setcookie brownout
  files:
    run/rabbitmq.conf: |
      default_user = app
      default_pass = example-password
      cluster_formation.peer_discovery_backend = classic_config
      cluster_formation.classic_config.nodes.1 = rabbit@n1
      cluster_formation.classic_config.nodes.2 = rabbit@n2
      cluster_formation.classic_config.nodes.3 = rabbit@n3
  # A node that finds no peer in time starts a cluster of its own.
  setup: [{on: n1, command: rabbitmqctl await_online_nodes 3}]
workload:
  kind: queue
  endpoints: any
  load: {rate: 100/s}
  timeout: 2s
timeline:
  baseline: 3s
  # After power.loss, RabbitMQ 3.10 may not start again: it does not fsync its file of feature flags.
  faults: [{at: 0s, process.kill: {on: n1, restart: 500ms}}]
  recovery: 5s
expect: [complete, authentic]
