package diagnose

import (
	"maps"
	"testing"
	"time"
)

// usageValues holds the values of a [processUsage]: shares of the time, events per ns and means of gauges.
type usageValues = map[string]float64

// usageOverSecond returns the usage of the process p, which was observed for a second without tracepoints.
func usageOverSecond(values usageValues) *processUsage {
	return &processUsage{Process: Process{Name: "p"}, observedNS: 1e9, values: values}
}

// withTracepoints returns values with the metric that shows that tracepoints were available.
func withTracepoints(values usageValues) usageValues {
	out := usageValues{"kernel.runs": 0}
	maps.Copy(out, values)
	return out
}

// A resourceDelayCase is a usage with the expected delay of a request, and whether the resource exceeds its limit.
type resourceDelayCase struct {
	name    string
	values  usageValues
	delayNS float64
	exceeds bool
}

// A task is listed only if it caused at least a tenth of the run-queue wait.
func TestTopThreeProcessesCompetingForTheCPUAreListed(t *testing.T) {
	const ms = time.Millisecond
	u := usageOverSecond(nil)
	u.Neighbours = map[string]time.Duration{"a": 100 * ms, "b": 99 * ms}
	assertEqual(t, "two tasks", u.formatCPUCompetitors(1), "a (10 % of the wait)")
	u.Neighbours = map[string]time.Duration{"a": 200 * ms, "b": 200 * ms, "c": 200 * ms, "d": 400 * ms}
	assertEqual(t, "four tasks", u.formatCPUCompetitors(1),
		"d (40 % of the wait), a (20 % of the wait), b (20 % of the wait)")
}

// blockedInFsync returns the metrics of a process that is blocked in fsync for the given share of its time. count is
// the number of fsyncs per ns.
func blockedInFsync(share, count float64) usageValues {
	return withTracepoints(usageValues{
		"kernel.disk_blocked_ns": share, "kernel.fsync_ns": share, "kernel.fsync_count": count,
	})
}

// pathWithRTT returns a path of 1000 segments whose RTT lies between least and most.
func pathWithRTT(peer string, least, most float64) TCPPath {
	return TCPPath{Peer: peer, Least: []float64{least}, Most: []float64{most}, Segments: 1000, Bytes: 1e6}
}

// The RTT to a remote peer is ambiguous if its upper bound is long and its lower bound is short.
func TestReportWarnsThatLongRTTMayBeDelayedAcknowledgement(t *testing.T) {
	local := pathWithRTT("local", 1e5, 4e6)
	local.Local = true
	u := usageOverSecond(nil)
	u.Paths = []TCPPath{local, pathWithRTT("slow", 2e6, 4e6), pathWithRTT("fast", 1e5, 39e5), pathWithRTT("x", 1e5, 4e6)}
	assertEqual(t, "notes", u.ambiguousRTTNotes(), []string{
		"RTT from p to x: the peer acknowledges after 4ms, which may be the network or its own delay. " +
			"Compare with ping",
	})
}
