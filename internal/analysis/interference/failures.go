package interference

import (
	"slices"
	"strings"

	"brownout/internal/analysis/opstats"
	"brownout/internal/history"
	"brownout/internal/run"
)

// These are parts of the error messages of a store that is short of CPU time, and of one that sheds load.
var (
	timeoutErrors  = []string{"timeout", "timed out", "deadline", "no answer", "leader"}
	sheddingErrors = []string{"too many requests", "overload"}
)

func hasError(o *history.Op, parts []string) bool {
	text := strings.ToLower(o.Error)
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}

// FailedByOverload reports whether a lack of time can explain a failure. A store that refuses a request for a reason of
// its own is not excused.
func FailedByOverload(o *history.Op, timeout int64) bool {
	if o.Outcome == history.OK {
		return false
	}
	timedOut := o.Outcome == history.Unknown && 2*(o.Return-o.Call) >= timeout
	return timedOut || opstats.IsUnsent(o) || hasError(o, timeoutErrors) || hasError(o, sheddingErrors)
}

// explainsFailure reports whether a request that lost the given time might otherwise have succeeded.
func (c *Correction) explainsFailure(o *history.Op, lost int64) bool {
	m := c.model
	inFlight := run.Span{Start: o.Due, End: o.Return + 1}
	latency := o.Return - o.Due
	if Overlap(m.outages, inFlight) > 0 || 2*Overlap(m.freezes, inFlight) > latency {
		return true
	}
	if !FailedByOverload(o, m.load.Timeout) {
		return false
	}

	queues := m.queues()
	wasStalled := 2*Overlap(m.backlogs, inFlight) > latency
	if wasRefused := 2*latency < m.load.Timeout || latency == 0; wasRefused {
		wasShed := opstats.IsUnsent(o) || hasError(o, sheddingErrors)
		return wasStalled || (wasShed && queues.isBackedUp(o.Due))
	}

	// A timeout hides how much more time the request needed. The successes around it show whether that was little.
	slowest := 0.0
	for _, due := range []int64{o.Due - queues.step, o.Due, o.Due + queues.step, o.Due + lost} {
		slowest = max(slowest, queues.at(o.Kind, due).slowestService)
	}
	wasClose := lost > 0 && int64(slowest)+lost >= o.Return-o.Call && !opstats.IsUnsent(o)

	// Short waits make a store slow, but not silent.
	mayBeSlow := slowest > 0 || queues.at(o.Kind, o.Due).backlog > 0 || m.costIn(inFlight).Stretch > 0
	return wasStalled || wasClose || (mayBeSlow && 2*lost > latency)
}
