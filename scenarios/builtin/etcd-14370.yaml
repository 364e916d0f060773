# A single etcd node acknowledges a write before it is durable
#
# This is etcd#14370, up to version 3.5.4. --set target.config.version=3.5.5 has the fix.
version: 1
name: etcd-14370
extends: etcd-single-power-loss
timeline: {recovery: 4s}
