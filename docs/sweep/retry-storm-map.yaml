# The highest load at which retry-storm recovers, for three lengths of the stall
extends: retry-storm
name: retry-storm-map
vary:
  workload.load.rate: [60/s, 320/s]
  timeline.faults[0].for: [500ms, 1s, 3s]
limits: [recovers]
search: true
repeats: 2
