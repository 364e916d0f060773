package record

import (
	"slices"
	"strings"

	"brownout/internal/history"
)

// SetAside holds the requests of the history that the workload's checker does not get as they were answered. The judge
// weighs them separately.
type SetAside struct {
	// Reads are the answered reads that the scenario makes no claim about.
	Reads []history.Op
	// Unconfirmed are the reads that found no value, or no written one, on a node that may not have started.
	Unconfirmed []history.Op
	// WithoutValue are the other reads whose reply looked like a success, but held no written value.
	WithoutValue []history.Op
	// Probes are the requests that tested whether the store serves at the end.
	Probes []history.Op

	starts *startTracker // nil unless the load goes to an HTTP API
}

// NewSetAside returns an empty value, for one pass over the history.
func (rec *Record) NewSetAside() SetAside {
	if isHTTPAPI := rec.Plan.Load.RemovesKeys; !isHTTPAPI {
		return SetAside{}
	}
	return SetAside{starts: newStartTracker(rec)}
}

// ForChecker returns an operation as the checker must see it, or nil if the checker does not get it. Operations must
// arrive in the history's order.
func (s *SetAside) ForChecker(o *history.Op) *history.Op {
	hadStarted := s.starts.add(o)
	if o.MayBeAbsent() && (hadStarted || o.Phase == history.Unchecked) {
		o = asAbsent(o)
	}

	switch {
	case o.IsProbe():
		s.Probes = append(s.Probes, o.Clone())
	case o.Phase == history.Unchecked && o.Outcome == history.OK:
		s.Reads = append(s.Reads, o.Clone())
	case o.MayBeCorrupt() && (hadStarted || o.Phase == history.Unchecked):
		s.WithoutValue = append(s.WithoutValue, o.Clone())
	case o.Phase == history.Unchecked, wasNeverSent(o):
	case o.MayBeAbsent(), o.MayBeCorrupt():
		s.Unconfirmed = append(s.Unconfirmed, o.Clone())
		return o
	default:
		return o
	}
	return nil
}

// asAbsent returns a read that found its key absent. It proves no loss, since the node may have been a follower.
func asAbsent(unconfirmed *history.Op) *history.Op {
	read := *unconfirmed
	read.Outcome = history.OK
	read.Error = ""
	if read.Phase == history.Final || read.Phase == history.Audit {
		read.Phase = history.Background
	}
	return &read
}

// wasNeverSent reports whether an operation is one of the deletes with which older versions stood in for a cache's
// evictions.
func wasNeverSent(o *history.Op) bool {
	return history.IsCanaryWrite(o.ID) && strings.HasPrefix(o.Error, "not sent: it stands for")
}

// wasCrowdedOut reports whether an operation is among [run.ExtraRequests.CrowdedOut].
func (rec *Record) wasCrowdedOut(o *history.Op) bool {
	extra := rec.ExtraRequests()
	return o.Outcome != history.OK && extra != nil && slices.Contains(extra.CrowdedOut, o.ID)
}
