// Package observe samples the telemetry and the stacks of running processes, and diagnoses their slowdowns while they
// run.
//
// It works on a list of [Node] values, each a set of processes, and does not depend on what started them. The nodes
// of a cluster are one example.
//
// Package sys/tracepoint counts waiting time, and reports scheduler and socket events within a budget. Package
// telemetry/requests turns those into requests. Sampling is the fallback.
package observe
