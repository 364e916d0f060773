// Package trials changes one resource at a time, in the time slices of brownout whatif. It only acts and records what
// it did: the telemetry verifies each change afterwards.
package trials
