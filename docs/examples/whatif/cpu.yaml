# The codec costs CPU time on every node; brownout emulates nothing.
# Without the bottleneck: --set target.config.codec=binary
version: 1
name: cpu
target: {kind: kvserver, config: {codec: xml, codec_fields: 300}}
workload: {load: {rate: 40/s}}
timeline: {warmup: 2s, baseline: 6s}
