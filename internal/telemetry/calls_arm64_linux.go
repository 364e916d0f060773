//go:build arm64

package telemetry

var legacyFileSyscalls, legacyPollSyscalls []int
