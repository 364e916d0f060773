package server

import (
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/stats"
	"brownout/kvserver"
)

const (
	minLockRequests = 5 // smallest number of reads, and of writes, that a sample needs
	// If no request slows down within this many times [lockEvaluator.cycleTime], that is evidence against the fault.
	minLockCycles = 4
)

// lockSamples are the observations of a lock fault or of its heal.
type lockSamples struct {
	Evaluator lockEvaluator
	Nodes     []lockNode
}

type lockNode struct {
	Name              string
	Baseline, Current lockSample
}

// A lockSample holds one node's request latencies and lock metrics over a period of time.
type lockSample struct {
	Reads, Writes []time.Duration
	Locks         kvserver.Locks // how much the lock metrics grew during the period
	Duration      time.Duration
}

func (l lockSample) hasTooFewRequests() bool {
	return min(len(l.Reads), len(l.Writes)) < minLockRequests
}

// A lockEvaluator compares a sample with the node's baseline, during a lock fault and after its heal. The result named
// bad describes a deviation from the expected state, and is "" if there is none.
type lockEvaluator interface {
	evaluate(baseline, current lockSample, values map[string]any) (why, bad string)
	checkHealed(baseline, current lockSample) (bad string)
	// cycleTime returns the time within which the fault slows down at least one request.
	cycleTime() time.Duration
}

// judgeLock checks that each node shows the requested lock contention.
func judgeLock(s lockSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	var summaries, deviations []string
	for _, n := range s.Nodes {
		why, bad := s.Evaluator.evaluate(n.Baseline, n.Current, values)
		summaries = append(summaries, n.Name+": "+why)
		if bad != "" {
			deviations = append(deviations, n.Name+": "+bad)
		}
	}
	summary := strings.Join(summaries, "; ")

	// A measurement that is shorter than this can verify the fault, but is no evidence against it.
	minDuration := minLockCycles * s.Evaluator.cycleTime()
	if deviations != nil && s.Nodes[0].Current.Duration < minDuration {
		var f fault.Findings
		f.TooFewSamples(minDuration+time.Second, "%s in only %s", strings.Join(deviations, "; "),
			fault.FormatDuration(s.Nodes[0].Current.Duration))
		return f.Answer(values, summary)
	}
	return fault.AnswerFromDeviations(values, summary, deviations)
}

// judgeLockHeal checks that each node serves requests as it did at the baseline.
func judgeLockHeal(s lockSamples) (fault.Reading, fault.Answer, error) {
	values := map[string]any{}
	var holdTime time.Duration
	for _, n := range s.Nodes {
		holdTime = meanLatency(n.Current.Locks.ApplyHold)
		values["write_p50_ns"] = int64(stats.Quantile(n.Current.Writes, 0.5))
		values["hold_ns"] = int64(holdTime)
		values["wait_ns"] = int64(meanLatency(n.Current.Locks.ApplyWait))
		values["n"] = len(n.Current.Writes)

		if len(n.Current.Writes) == 0 || len(n.Current.Reads) == 0 {
			return fault.AnswerNo(values, "%s: no write or no read completed", n.Name)
		}
		if bad := s.Evaluator.checkHealed(n.Baseline, n.Current); bad != "" {
			return fault.AnswerNo(values, "%s: %s", n.Name, bad)
		}
	}

	if slices.ContainsFunc(s.Nodes, func(n lockNode) bool { return n.Current.hasTooFewRequests() }) {
		return fault.AnswerUnknown(run.CauseProbeStarved, values, "fewer than %d writes or reads completed",
			minLockRequests)
	}
	return fault.AnswerYes(values, "request latency is back at baseline; mean lock hold time %s",
		fault.FormatDuration(holdTime))
}

// lockMetricsSince returns how much the lock metrics grew from was to now. A counter that has decreased belongs to a
// restarted process, and is returned unchanged.
func lockMetricsSince(now, was kvserver.Locks) kvserver.Locks {
	subtract := func(a *kvserver.Latency, b kvserver.Latency) {
		if b.Count <= a.Count {
			a.Count -= b.Count
			a.SumNS -= b.SumNS
		}
	}
	subtract(&now.ApplyWait, was.ApplyWait)
	subtract(&now.ApplyHold, was.ApplyHold)
	subtract(&now.ReadWait, was.ReadWait)
	subtract(&now.ReadHold, was.ReadHold)
	return now
}

func meanLatency(l kvserver.Latency) time.Duration { return time.Duration(l.SumNS / max(l.Count, 1)) }
