// Package scenarios loads, validates and runs brownout scenarios. A scenario describes a system under test, a client
// load, a timeline of faults, and the expectations that the run must meet.
//
// [Load] and [Parse] read a [Scenario] from YAML, and [Resolve] turns it into a [plan.Plan]. [LoadSweep] reads a
// scenario whose fields vary over lists of values. These functions work on any operating system.
//
// Run and the functions for long-running clusters, such as StartServer, exist only on Linux and need root. To run a
// scenario from a Go test, use package scenariotest.
package scenarios
