package hunt

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A Promise is what a store can break.
type Promise string

// Promises.
const (
	Safety   Promise = "safety"   // what clients saw is linearizable, no acknowledged write is lost, replicas are equal
	Liveness Promise = "liveness" // it answers when nothing hurts it any more
	Uptime   Promise = "uptime"   // its program does not end by itself
)

// An Outcome is what a run means for a hunt. With none of Kept, Broken and Stuck it is not known.
type Outcome struct {
	Kept   bool
	Broken Promise
	Stuck  bool   // the store, or a node of it, did not come back
	Kind   string // of what was broken, in a few words
	Why    string
	At     int64 // the time of the run at which it was seen
}

func (o Outcome) known() bool { return o.Kept || o.Stuck || o.Broken != "" }

// atEnd is the time of what shows only when a run is over.
const atEnd = math.MaxInt64

// longestStall is longer than any plan with its quiet time. No write for so long is no hang to the judge
// if a node was not ready meanwhile, or a fault was not seen to be gone.
const longestStall = 3*longest + Quiet

// OutcomeOf reads a run's result and events. Whether a fault was as strong as asked does not
// matter here.
func OutcomeOf(res run.Result, events []run.Event) Outcome {
	o := Outcome{Kind: strings.ReplaceAll(string(res.Reason), "_", " "), Why: res.Why, At: atEnd}
	when := func(is func(run.Event) bool) int64 {
		if i := slices.IndexFunc(events, is); i >= 0 {
			return events[i].T
		}
		return atEnd
	}
	switch v := res.Consistency.Violations; {
	case res.Verdict == run.Violation && len(v) > 0:
		if o.Broken, o.Kind = Safety, v[0].Label; v[0].At > 0 {
			o.At = v[0].At
		}
	case res.Verdict == run.Violation:
		o.Broken, o.At = Safety, when(func(e run.Event) bool { return e.Type == run.ReplicaState })
	case res.Verdict == run.Fail && res.Reason == run.Hang:
		o.Broken, o.At = Liveness, res.Progress.Start
	case res.Verdict == run.Fail && res.Reason == run.NodeEnded:
		o.Broken, o.At = Uptime, when(endedUnasked)
	case res.Progress.Verdict == "stalled" && time.Duration(res.Progress.End-res.Progress.Start) > longestStall:
		o.Stuck, o.Why, o.At = true, res.Progress.Why, res.Progress.Start
	default:
		if stuck, ok := stuckIn(events); ok {
			return stuck
		}
		o.Kept = res.Consistency.Verdict == "ok" && res.Durability.Verdict == "ok"
	}
	return o
}

func endedUnasked(e run.Event) bool {
	if e.Type != run.NodeExited {
		return false
	}
	d, err := run.Unpack[run.ExitData](e)
	return err == nil && !d.Expected
}

// stuckIn looks for a node that was not ready again from some time of the load to the end of the
// run, and for nodes that did not agree at its end.
func stuckIn(events []run.Event) (o Outcome, ok bool) {
	var away []run.Event // the first exit of each node since it was last ready
	for _, e := range events {
		same := func(o run.Event) bool { return o.Node == e.Node }
		switch {
		case e.Type == run.NodeExited && e.T > 0 && !slices.ContainsFunc(away, same):
			away = append(away, e)
		case e.Type == run.NodeReady:
			away = slices.DeleteFunc(away, same)
		case e.Type == run.TestbedFailed && e.Kind == run.Unsettled:
			why, _, _ := strings.Cut(e.Text, "\n")
			o = Outcome{Stuck: true, Why: strings.TrimSuffix(why, "; the end of its log:"), At: atEnd}
		case e.Type == run.RunEnded && len(away) > 0 && time.Duration(e.T-away[0].T) > longest+Quiet:
			gone := away[0]
			why := fmt.Sprintf("%s went down at %s and was not ready again in %s", gone.Node, quantity.At(gone.T), quantity.Time(e.T-gone.T))
			o = Outcome{Stuck: true, Why: why, At: gone.T}
		}
	}
	return o, o.Stuck
}
