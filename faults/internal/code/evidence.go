// Package code injects and verifies the faults that delay a function of an unmodified program.
package code

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/sys/tracer"
)

const (
	lengthTolerance    = 0.1
	minLengthTolerance = 300 * time.Microsecond
	// A call whose delay was cut short verifies the fault if it was held for half of that delay or of the fault, or for
	// minUnfinishedLength.
	minUnfinishedLength = 250 * time.Millisecond
	// maxShareSigmas is the number of standard errors by which the share of delayed calls may miss the requested one.
	maxShareSigmas = 5
	// The breakpoint's own cost matters if it exceeds both of these shares: of the time that the fault added, and of the
	// fault's duration.
	maxCostOfAdded    = 0.1
	maxCostOfDuration = 0.02
)

// samples are the observations of a delayed function.
type samples struct {
	Elapsed time.Duration // since the injection
	Nodes   []callLog
}

// A callLog holds what one node's tracer has reported since the injection.
type callLog struct {
	Node, Function string
	Before, Now    tracer.Stats
	Sampled        map[string]tracer.Hit // by number and requested length, since two faults may delay one call
	WasRemoved     bool                  // the node restarted with another program, which lacks the function
}

func (l *callLog) update(now tracer.Stats) {
	if l.Sampled == nil {
		l.Sampled = map[string]tracer.Hit{}
	}
	for _, hit := range now.Recent {
		if hit.Number > l.Before.Hits {
			l.Sampled[fmt.Sprint(hit.Number, hit.Requested)] = hit
		}
	}
	l.Now = now
}

func (l callLog) calls() int    { return l.Now.Calls - l.Before.Calls }
func (l callLog) hits() int     { return l.Now.Hits - l.Before.Hits }
func (l callLog) overflow() int { return l.Now.Overflow - l.Before.Overflow }

// hitsOf returns the sampled hits that were to last about add. The others belong to other steps of a profile, or to
// another fault.
func (l callLog) hitsOf(add time.Duration) []tracer.Hit {
	return slices.DeleteFunc(slices.Collect(maps.Values(l.Sampled)), func(h tracer.Hit) bool {
		return !fault.WithinTolerance(h.Requested, add, lengthTolerance/2, 0)
	})
}

// hitLengths holds the times of some hits. Those of the finished hits are sorted.
type hitLengths struct{ finished, unfinished, schedulerWaits []time.Duration }

func lengthsOf(hits []tracer.Hit) (l hitLengths) {
	for _, h := range hits {
		if h.Unfinished {
			l.unfinished = append(l.unfinished, h.Length)
			continue
		}
		l.finished = append(l.finished, h.Length)
		l.schedulerWaits = append(l.schedulerWaits, h.SchedulerWait)
	}
	slices.Sort(l.finished)
	slices.Sort(l.schedulerWaits)
	return l
}

func median(sorted []time.Duration) time.Duration { return fault.NearestRankQuantile(sorted, 0.5) }

func percentOf(d fault.Dose) float64 { return cmp.Or(d.Float("percent"), 100) }

func toleranceOf(add time.Duration) time.Duration {
	return fault.Tolerance(add, lengthTolerance, minLengthTolerance)
}

// judgeDelay verifies that the nodes called the function, and that the requested share of their calls was held for the
// requested time. Not every node has to call it: some functions run only on the leader.
func judgeDelay(s samples, d fault.Dose) (fault.Reading, fault.Answer, error) {
	add := d.Duration("add")
	var f fault.Findings
	var calls, hits int
	var sampled []tracer.Hit
	var idle []string
	for _, l := range s.Nodes {
		judgeCalls(&f, l, d)
		calls += l.calls()
		hits += l.hits()
		sampled = append(sampled, l.hitsOf(add)...)
		if l.calls() == 0 {
			idle = append(idle, l.Node)
		}
	}

	function := cmp.Or(s.Nodes[0].Function, d.String("function"))
	values := map[string]any{run.FunctionKey: function, run.FunctionCallsKey: calls, run.FunctionHitsKey: hits}
	function = shorten(function)
	if calls == 0 {
		if f.IsEmpty() {
			f.NoEffect(run.CauseNoAffectedCall, "%s did not call %s", strings.Join(idle, ", "), function)
		}
		return f.Answer(values, "")
	}

	hadEffect := func(h tracer.Hit) bool {
		return !h.Unfinished || h.Length >= min(add/2, s.Elapsed/2, minUnfinishedLength)
	}
	if !slices.ContainsFunc(sampled, hadEffect) {
		const wantedHits = 5
		expectedHits := float64(calls) * percentOf(d) / 100
		f.TooFewSamples(fault.EstimateSamplingTime(s.Elapsed, 1, wantedHits/expectedHits), "no call was delayed by %s",
			fault.FormatDuration(add))
	}

	summary := fmt.Sprintf("delayed %d of %s", hits, quantity.Plural(calls, "call")) +
		describeLengths(values, lengthsOf(sampled), add) + "; " + describeHeld(sampled, function) +
		describeCost(values, s, add)
	if idle != nil {
		summary += "; " + strings.Join(idle, ", ") + " did not call it"
	}
	return f.Answer(values, summary)
}

// shorten removes the directory of a Go function's package, and its type arguments.
func shorten(function string) string {
	before, rest, isGeneric := strings.Cut(function, "[")
	if isGeneric {
		function = before + rest[strings.LastIndex(rest, "]")+1:]
	}
	return path.Base(function)
}

// judgeCalls records how the calls of one node differ from the request.
func judgeCalls(f *fault.Findings, l callLog, d fault.Dose) {
	if l.Now.Problem != "" {
		f.Mismatch("%s: %s", l.Node, l.Now.Problem)
	}
	if l.WasRemoved {
		f.Mismatch("%s restarted with a program that lacks the function; end the fault before the upgrade", l.Node)
	}

	share := percentOf(d) / 100
	calls := float64(l.calls())
	// The constant allows for the skew of small counts.
	margin := maxShareSigmas*calls*fault.ProportionStdErr(share, l.calls()) + maxShareSigmas*(1-share)
	if l.overflow() > 0 {
		f.Mismatch("%s: %d calls passed, because %d were already waiting; lower add or the load", l.Node, l.overflow(),
			tracer.MaxHeldCalls)
	} else if math.Abs(float64(l.hits())-share*calls) > margin {
		f.Mismatch("%s: %d of %d calls were delayed, requested %s", l.Node, l.hits(), l.calls(),
			quantity.Percent(percentOf(d)))
	}

	add := d.Duration("add")
	judgeLengths(f, l.Node, lengthsOf(l.hitsOf(add)), add)
}

// judgeLengths records a finding if a node's finished calls were not held for add.
func judgeLengths(f *fault.Findings, node string, lengths hitLengths, add time.Duration) {
	if lengths.finished == nil {
		return
	}

	typical := median(lengths.finished)
	const message = "%s: the calls were held for %s, requested %s"
	switch {
	case typical < add-toleranceOf(add):
		f.Mismatch(message, node, fault.FormatDuration(typical), fault.FormatDuration(add))
	case typical > add+toleranceOf(add):
		f.Unknown(run.CauseProbeStarved, message, node, fault.FormatDuration(typical), fault.FormatDuration(add))
	}
}

// describeLengths adds the lengths to the measured values, and returns their part of the summary.
func describeLengths(values map[string]any, lengths hitLengths, add time.Duration) string {
	values["n"] = len(lengths.finished)
	if lengths.finished == nil && lengths.unfinished == nil {
		return ""
	}
	longest := slices.Max(slices.Concat(lengths.finished, lengths.unfinished))
	values["max_ns"] = int64(longest)
	if lengths.finished == nil {
		return " until the end, for up to " + fault.FormatDuration(longest)
	}

	values["p50_ns"] = int64(median(lengths.finished))
	values["p99_ns"] = int64(fault.NearestRankQuantile(lengths.finished, 0.99))
	text := " by p50 " + fault.FormatDuration(median(lengths.finished))

	wait := median(lengths.schedulerWaits)
	if wait > toleranceOf(add) {
		values[run.SchedulerWaitKey] = int64(wait)
		text += ", after which they waited " + fault.FormatDuration(wait) + " to run again"
	}
	return text
}

// describeHeld says whether goroutines or whole threads were held.
func describeHeld(hits []tracer.Hit, function string) string {
	isThread := func(h tracer.Hit) bool { return !h.IsGoroutine }
	switch {
	case len(hits) == 0:
		return "the breakpoint was in " + function
	case slices.ContainsFunc(hits, isThread):
		return "threads waited in " + function
	}
	return "goroutines waited in " + function
}

// describeCost adds the time that the breakpoint took from the calls that were not to be delayed to the measured values.
// It returns a part of the summary if that time matters.
func describeCost(values map[string]any, s samples, add time.Duration) string {
	lostOn := func(l callLog) float64 { return float64(l.calls()-l.hits()) * float64(l.Now.StopCost) }
	worst := slices.MaxFunc(s.Nodes, func(a, b callLog) int {
		return cmp.Or(cmp.Compare(lostOn(a), lostOn(b)), cmp.Compare(a.calls(), b.calls()))
	})
	values[run.BreakpointCostKey] = int64(worst.Now.StopCost)

	lost := lostOn(worst)
	added := lost + float64(worst.hits())*float64(min(add, s.Elapsed))
	if lost <= maxCostOfAdded*added || lost <= maxCostOfDuration*float64(s.Elapsed) {
		return ""
	}
	values[run.BreakpointShareKey] = fault.Round1(100 * lost / added)
	return fmt.Sprintf("; the function is hot: the breakpoint cost each other call %s, which is %.0f%% of the added time",
		fault.FormatDuration(worst.Now.StopCost), 100*lost/added)
}

// A healSample holds two readings of one node after the heal.
type healSample struct {
	Node          string
	Before, After tracer.Stats
	HasTwin       bool // another active fault uses the same counter
	TracedThreads int  // as the kernel reports them
}

// judgeHeal verifies that no call stops or waits any more, and that the tracer is gone unless another fault needs it.
func judgeHeal(nodes []healSample) (fault.Reading, fault.Answer, error) {
	var f fault.Findings
	summary := "no call is held, and the tracer has detached"
	for _, s := range nodes {
		switch {
		case s.HasTwin:
			summary = "another fault still delays the function"
		case s.After.IsActive || s.After.Held > 0 || s.After.Calls > s.Before.Calls:
			f.Mismatch("%s still stops at the function", s.Node)
		case s.After.StaysAttached:
			summary = "no call is held; the tracer stays attached for another fault"
		case s.TracedThreads > 0:
			f.Mismatch("%s of %s are still traced", quantity.Plural(s.TracedThreads, "thread"), s.Node)
		}
	}
	if !f.IsEmpty() {
		summary = ""
	}
	return f.Answer(map[string]any{}, summary)
}
