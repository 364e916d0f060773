package disk

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/stats"
)

// An opSample is one completed operation of a probe.
type opSample struct {
	Latency    time.Duration
	Failure    string `json:",omitempty"` // the error or the corruption; "" if the operation succeeded
	Unexpected bool   `json:",omitempty"` // whether Failure is not the one that the fault requests
}

func (o opSample) failed() bool { return o.Failure != "" }

// A probeSamples value holds the operations of one prober in some period.
type probeSamples struct {
	Node     string
	Ops      []opSample
	InFlight time.Duration // how long the current operation has been running
}

func (p probeSamples) latencies() (all []time.Duration) {
	for _, op := range p.Ops {
		all = append(all, op.Latency)
	}
	return all
}

// An innerVerdict is the result of a meter that another meter wraps.
type innerVerdict struct {
	Answer  fault.Answer
	Values  map[string]any
	Samples any
}

func innerVerdictOf(r fault.Reading, answer fault.Answer) innerVerdict {
	return innerVerdict{Answer: answer, Values: r.Values, Samples: r.Samples}
}

// copyValues returns a copy of the values, which is never nil.
func (v innerVerdict) copyValues() map[string]any {
	values := map[string]any{}
	maps.Copy(values, v.Values)
	return values
}

// A healthSamples value holds the operations of a meter's probers after the heal.
type healthSamples struct {
	Op     faultfs.Op
	MinOps int // the number of operations that each prober must complete
	Probes []probeSamples
}

// judgeHealth checks that each prober has completed enough operations, and that none of them failed.
func judgeHealth(s healthSamples) (fault.Reading, fault.Answer, error) {
	var all []time.Duration
	fewest := math.MaxInt
	for _, p := range s.Probes {
		values := map[string]any{"n": len(p.Ops)}
		if len(p.Ops) == 0 {
			return fault.AnswerNo(values, "%s: no probe %s completed (one has been blocked for %s)", p.Node,
				opName(s.Op), fault.FormatDuration(p.InFlight))
		}
		if i := slices.IndexFunc(p.Ops, opSample.failed); i >= 0 {
			return fault.AnswerNo(values, "%s: %s: %s", p.Node, opName(s.Op), p.Ops[i].Failure)
		}
		all = append(all, p.latencies()...)
		fewest = min(fewest, len(p.Ops))
	}

	p50 := stats.Quantile(all, 0.5)
	values := map[string]any{"p50_ns": int64(p50), "n": len(all)}
	if fewest < s.MinOps {
		return fault.AnswerUnknown(run.CauseProbeStarved, values, "the probe needs %s and completed %d",
			formatOpCount(s.MinOps, s.Op), fewest)
	}
	return fault.AnswerYes(values, "all %s of the probe succeeded, p50 %s", formatOpCount(len(all), s.Op),
		fault.FormatDuration(p50))
}

func scale(d time.Duration, factor float64) time.Duration { return time.Duration(factor * float64(d)) }

// opName returns the noun for an operation of a class, for use in messages.
func opName(op faultfs.Op) string {
	if op == faultfs.All || op == "" {
		return "operation"
	}
	return string(op)
}

// formatOpCount formats a count of operations.
func formatOpCount(n int, op faultfs.Op) string { return quantity.Plural(n, opName(op)) }

// joinFirstFew joins the first three names, and adds the number of the remaining ones.
func joinFirstFew(names []string) string {
	const few = 3
	if len(names) <= few {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
}
