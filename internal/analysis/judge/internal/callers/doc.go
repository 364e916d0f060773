// Package callers judges how an application's services react to faults on their calls: whether the calls time out
// (call_timeouts.go), and whether they grow into a retry storm (retry_storm.go).
package callers
