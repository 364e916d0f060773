// Package scenarios loads, validates and runs brownout scenarios. A scenario describes a system under test, a client
// load, a timeline of faults, and the expectations that the run must meet.
//
// [Load] and [Parse] read a [Scenario] from YAML, and [Resolve] turns it into a [plan.Plan]. [LoadSweep] reads a
// scenario whose fields vary over lists of values. These functions work on any operating system.
//
// Run exists only on Linux and needs root. It only records a run. To get its verdict, as in a Go test, use package
// scenariotest.
//
// # Files
//
// parse.go opens a file, with extends.go and variables.go, applies the overrides (override*.go), and has package
// internal/spec decode it. scenario.go then fills in the defaults and calls the validation, and resolve.go builds the
// plan. Each section of the YAML file has Go files of its name, with its fields, validation and resolution: target*.go,
// network.go, workload*.go, timeline*.go, fault*.go and expect.go.
//
// entries.go validates the faults and actions that are requested from a running cluster. copy.go and recorded.go write
// and read the scenario that is stored with a run, and secrets.go keeps secrets out of it.
package scenarios
