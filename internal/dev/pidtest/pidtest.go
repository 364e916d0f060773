// Package pidtest scores "brownout diagnose --pid" and "--cgroup" against known causes on third-party servers.
//
// Some servers are nodes of "brownout up" under injected faults. Others run in a cgroup and a network namespace of this
// package's own, under the kernel's limits and their usual load tools. Intensities and nodes follow from a seed.
package pidtest

import (
	"io"
	"time"
)

// Suites are the servers that can be scored: targets of "brownout up", then those that run without brownout.
var Suites = []string{"etcd", "zookeeper", "redis", "plain-redis", "plain-postgres"}

// Options configure [Run].
type Options struct {
	Brownout string // path of the binary
	Suites   []string
	Seed     uint64
	For      time.Duration // observation time of each diagnosis
	Out      io.Writer     // receives the result of each case
	Keep     string        // directory for the diagnoses; "" for none
}

// A Score counts the cases by their outcome.
type Score struct {
	Faulty, Right    int // cases with a cause of slowness, and those diagnosed with the right culprit and node
	Healthy, Accused int // cases without a cause, and those whose diagnosis still reported a problem
	Unverified       int // cases not scored, because the fault had no verified effect
}
