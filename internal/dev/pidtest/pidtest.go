// Package pidtest scores "brownout diagnose --pid" and "--cgroup" against known causes on third-party servers.
//
// Some servers are nodes of "brownout up" under injected faults. The others run in a cgroup and a network namespace
// that this package creates. They are slowed down by kernel limits, and loaded by their usual benchmark tools. A seed
// determines the fault intensities and the nodes.
package pidtest

import (
	"io"
	"time"
)

// Suites lists the servers on which the diagnosis can be scored. The "plain" servers run without brownout, and the
// others are started with "brownout up".
var Suites = []string{"etcd", "zookeeper", "redis", "plain-redis", "plain-postgres"}

// Options configure [Run].
type Options struct {
	BinaryPath string // path of the brownout binary
	Suites     []string
	Seed       uint64
	ObserveFor time.Duration // how long each diagnosis observes the server
	Out        io.Writer     // receives the result of each case
	SaveDir    string        // directory in which to save the diagnoses; "" saves none
}

// A Score counts the cases by their outcome.
type Score struct {
	// Faulty counts the cases with a known cause of slowness. Correct counts those of them in which the diagnosis named
	// the correct cause and node.
	Faulty, Correct int
	// Healthy counts the cases without a cause of slowness. FalsePositives counts those of them in which the diagnosis
	// still reported a problem.
	Healthy, FalsePositives int
	Unverified              int // cases not scored, because the fault had no verified effect
}
