// Package observe samples the telemetry and the stacks of running processes, and diagnoses their slowdowns while they
// run.
//
// It works on a list of [Node] values, each a set of processes, and does not depend on what started them. The nodes
// of a cluster are one example.
package observe
