version: 1
name: fields
timeline: {baseline: 5s}
