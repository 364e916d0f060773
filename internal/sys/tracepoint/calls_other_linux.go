//go:build !amd64 && !arm64

package tracepoint

var syscallsByClass, legacySyscalls map[syscallClass][]int
