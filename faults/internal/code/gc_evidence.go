package code

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

// Keys of the measured values of lengthened GC pauses. Both are sums over the nodes.
const (
	collectionsKey = "collections_n"
	lengthenedKey  = "lengthened_n"
)

// judgeCollections verifies that collections were held for the requested time. Not every node has to have one.
func judgeCollections(s samples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	var collections, lengthened int
	var sampled []tracer.Hit
	var idle []string
	for _, l := range s.Nodes {
		if l.calls() == 0 && l.Now.Problem == "" {
			idle = append(idle, l.Node)
			continue
		}
		judgePauses(&f, l, s.Elapsed)
		collections += l.calls()
		lengthened += l.hits()
		sampled = slices.AppendSeq(sampled, maps.Values(l.Sampled))
	}

	values := map[string]any{collectionsKey: collections, lengthenedKey: lengthened}
	if len(idle) == len(s.Nodes) {
		f.NoEffect(run.CauseNoAffectedCall, "%s had no garbage collection in %s",
			strings.Join(idle, ", "), fault.FormatDuration(s.Elapsed))
	}
	if collections == 0 {
		return f.Answer(values, "")
	}
	if idle != nil {
		values[run.UnaffectedKey] = strings.Join(idle, ", ")
	}

	summary := fmt.Sprintf("lengthened %d of %s", lengthened, quantity.Plural(collections, "collection")) +
		describeLengths(values, lengthsOf(sampled), d.Duration("length"))

	longestInterval := d.Interval().Mean + d.Interval().Dev
	missedAnInterval := longestInterval > 0 && lengthened < len(s.Nodes)*int(s.Elapsed/longestInterval)
	if missedAnInterval && f.IsEmpty() {
		summary += "; some intervals of " + fault.FormatInterval(d.Interval()) + " had no collection"
	}
	return f.Answer(values, summary)
}

// judgePauses records how the pauses of one node differ from the request.
func judgePauses(f *fault.Findings, l callLog, elapsed time.Duration) {
	hits := slices.Collect(maps.Values(l.Sampled))
	finished := slices.DeleteFunc(slices.Clone(hits), func(h tracer.Hit) bool { return h.Unfinished })
	switch {
	case l.Now.Problem != "":
		f.Mismatch("%s: %s", l.Node, l.Now.Problem)
	case len(hits) == 0:
		f.Mismatch("%s: no collection was held", l.Node)
	case len(finished) == 0:
		f.TooFewSamples(elapsed+hits[0].Requested, "%s: no pause reached its full length", l.Node)
	default:
		judgePauseLengths(f, l.Node, finished)
	}
}

// judgePauseLengths judges the pause with the median relative error, since each may have its own requested length.
func judgePauseLengths(f *fault.Findings, node string, pauses []tracer.Hit) {
	ratio := func(h tracer.Hit) float64 { return float64(h.Length) / float64(h.Requested) }
	slices.SortFunc(pauses, func(a, b tracer.Hit) int { return cmp.Compare(ratio(a), ratio(b)) })
	typical := pauses[(len(pauses)-1)/2]

	const message = "%s: a typical collection was held for %s, requested %s"
	got, want := typical.Length, typical.Requested
	switch {
	case got < want-toleranceOf(want):
		f.Mismatch(message, node, fault.FormatDuration(got), fault.FormatDuration(want))
	case got > want+toleranceOf(want):
		f.Unknown(run.CauseProbeStarved, message, node, fault.FormatDuration(got), fault.FormatDuration(want))
	}
}
