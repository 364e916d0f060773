//go:build arm64

package tracepoint

var legacySyscalls map[syscallClass][]int
