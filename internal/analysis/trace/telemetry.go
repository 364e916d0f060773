package trace

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"brownout/internal/run"
	"brownout/kvserver/stages/stagefile"
)

// throttledCode is the reason code given to a stall record ([stagefile.Still]) if the node's CPU quota explains the
// stall. Nodes cannot detect throttling themselves: they see only that they had no CPU or, on some kernels, that they
// did not run.
const throttledCode = 0x40

// A cpuSample holds the host's cumulative busy and total CPU time at time t.
type cpuSample struct {
	t           int64
	busy, total float64
}

// readTelemetry reads when nodes were throttled and how busy the host was, and marks the stalls that throttling caused.
func (n *Records) readTelemetry(fsys fs.FS) error {
	n.hostCPU = nil
	n.throttledSpans = map[string]spanSet{}
	var used float64 // the series of a sample arrive sorted by name, so the busy time precedes the total
	err := run.ReadSeries(fsys, func(id run.Series) run.Sink {
		switch {
		case id.Source == run.HostSource && id.Name == run.HostBusyTime:
			return func(_ int64, v float64) { used = v }
		case id.Source == run.HostSource && id.Name == run.HostTotalTime:
			return func(t int64, total float64) {
				if total > 0 {
					n.hostCPU = append(n.hostCPU, cpuSample{t, used, total})
				}
			}
		case id.Source != run.CgroupSource || id.Name != run.CgroupThrottledPeriods:
			return nil
		}
		at := int64(0)
		count := -1.0
		return func(t int64, v float64) {
			if count >= 0 && v > count {
				n.throttledSpans[id.Node] = n.throttledSpans[id.Node].withSpan(run.Span{Start: at, End: t})
			}
			at = t
			count = v
		}
	})
	n.markThrottled()
	// A run that was killed may have a missing or truncated telemetry file.
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, run.ErrTruncated) {
		return nil
	}
	return err
}

// markThrottled marks a stall as caused by throttling if it began while the throttle counter of the node's cgroup was
// rising.
func (n *Records) markThrottled() {
	for name, nd := range n.nodes {
		for i := range nd.stalls {
			r := &nd.stalls[i]
			noCPU := r.Code == stagefile.NoCPU || r.Code == stagefile.Stopped
			if noCPU && n.throttledSpans[name].contains(r.T[stagefile.StillFrom]) {
				r.Code = throttledCode
			}
		}
	}
}

// A spanSet is a list of non-overlapping spans in ascending order.
type spanSet []run.Span

// withSpan returns the set with s added. s must not start before any span in the set.
func (ss spanSet) withSpan(s run.Span) spanSet {
	if k := len(ss) - 1; k >= 0 && s.Start <= ss[k].End {
		ss[k].End = max(ss[k].End, s.End)
		return ss
	}
	return append(ss, s)
}

// overlaps reports whether any span in the set intersects [from, to].
func (ss spanSet) overlaps(from, to int64) bool {
	i, found := slices.BinarySearchFunc(ss, from, func(s run.Span, t int64) int { return cmp.Compare(s.End, t) })
	if found {
		i++
	}
	return i < len(ss) && ss[i].Start <= to
}

func (ss spanSet) contains(t int64) bool { return ss.overlaps(t, t) }
