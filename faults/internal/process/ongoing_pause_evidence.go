package process

import (
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/internal/stats"
)

// maxStopLatency is how long after the injection a thread may still wait for a CPU in order to stop.
const maxStopLatency = 50 * time.Millisecond

// ongoingPauseSamples are the observations of a pause that still lasts, or that was removed early.
type ongoingPauseSamples struct {
	From, To time.Time // the time in which the nodes must not run
	Emulated bool      // true if the freeze stands in for a GC pause
	Nodes    []stoppedNode
}

type stoppedNode struct {
	Name     string
	LastSeen time.Time // when it was last seen running
	Stop     liveness.Absence
}

// judgeOngoingPause checks that each node was seen stopped, and never running.
func judgeOngoingPause(s ongoingPauseSamples, _ fault.Dose) (fault.Reading, fault.Answer, error) {
	isDuringPause := func(t time.Time) bool { return t.Sub(s.From) > maxStopLatency && t.Before(s.To) }

	var f fault.Findings
	var lengths []time.Duration
	for _, n := range s.Nodes {
		wasSeenStopped := n.Stop.Last.After(s.From) && n.Stop.First.Before(s.To)
		resumedEarly := wasSeenStopped && !n.Stop.SeenAfter.IsZero() && n.Stop.SeenAfter.Before(s.To)
		switch {
		case resumedEarly, isDuringPause(n.LastSeen), isDuringPause(n.Stop.SeenBefore):
			f.Mismatch("%s ran during its pause", n.Name)
		case !wasSeenStopped:
			f.TooFewSamples(time.Second, "%s was not yet seen stopped", n.Name)
		default:
			lengths = append(lengths, n.Stop.Last.Sub(n.Stop.First))
		}
	}

	median := stats.Quantile(lengths, 0.5)
	values := map[string]any{"p50_ns": int64(median), "max_ns": int64(stats.Quantile(lengths, 1)), "n": len(lengths)}
	why := "paused for " + fault.FormatDuration(median)
	if s.Emulated {
		why = "emulated by stopping the process: " + why
		values["emulated"] = true
	}
	return f.Answer(values, why)
}
