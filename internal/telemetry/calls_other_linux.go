//go:build !amd64 && !arm64

package telemetry

// metricBySyscall is empty, because the system call numbers of this architecture are not listed.
var metricBySyscall map[int]string
