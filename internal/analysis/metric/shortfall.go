package metric

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/stats"
)

// A Shortfall says that a plan provides too little data to measure a query. It is known before the run.
type Shortfall struct {
	Certain bool    // whether every run will fall short; otherwise it depends on the random arrivals
	Factor  float64 // how many times more operations are enough; 0 if operations are not what is lacking
	Problem string  // what the plan provides, and what the query needs
	Remedy  string  // the changes to the scenario that are enough
}

// Warning formats the shortfall as a warning of three lines. The first is subject, "will" or "may", and outcome, as in
// "p99 < 5ms will be inconclusive".
func (s Shortfall) Warning(subject, outcome string) string {
	verb := "may"
	if s.Certain {
		verb = "will"
	}
	return fmt.Sprintf("%s %s %s\n  %s\n  %s", subject, verb, outcome, s.Problem, s.Remedy)
}

// FindShortfall returns why runs of the plan will have too little data for the query under the policy, or nil if the
// plan does not show that. reference is the phase that the query's value is divided by, or "". written is the text that
// the user wrote, from which the messages take the spelling of a percentile.
func (q Query) FindShortfall(p *plan.Plan, policy SamplePolicy, reference, written string) *Shortfall {
	if q.Name == TimeToRecover {
		return q.findRecoveryShortfall(p)
	}
	need := q.minOps(policy)
	if need == 0 {
		return nil
	}
	queries := []Query{q}
	if reference != "" && q.IsLatency() && q.In(reference) != q {
		queries = append(queries, q.In(reference))
	}
	// With this mean, the need is three standard deviations away.
	enough := math.Pow(1.5+math.Sqrt(2.25+float64(need)), 2)
	var out Shortfall
	var counts, longerPeriods []string
	var short []Query
	for _, query := range queries {
		f, ok := query.Forecast(p)
		if !ok || f.AtLeast() >= float64(need) {
			continue
		}
		short = append(short, query)
		// An action lasts until it is done, which may be longer than planned.
		out.Certain = out.Certain || (f.AtMost() < float64(need) && !query.isDuringAction(p))
		count := q.FormatOpCount(int64(math.Round(f.Ops)))
		if counts != nil { // the first count has named the operations
			count = formatNumber(math.Round(f.Ops))
		}
		counts = append(counts, count+" "+f.Period)
		out.Factor = max(out.Factor, enough/f.Ops)
		longerPeriods = append(longerPeriods, query.describeLongerPeriod(p, f, enough/f.Ops))
	}
	if short == nil {
		return nil
	}
	out.Problem = fmt.Sprintf("expect about %s; %s needs %d", strings.Join(counts, " and "), q.SpellingIn(written), need)
	if math.IsInf(out.Factor, 1) {
		out.Remedy = "measure a period in which the load sends these operations"
		return &out
	}
	out.Remedy = "use " + strings.Join(longerPeriods, " and ")
	if rate := roundUpToTwoDigits(p.Load.Rate * out.Factor); isEnoughAtRate(short, p, rate, need) {
		out.Remedy += ", or workload.load.rate: " + quantity.PerSecond(rate)
	}
	return &out
}

// minOps returns the number of operations that the policy requires for a measurement of the metric.
func (m Metric) minOps(policy SamplePolicy) int64 {
	switch q, isQuantile := m.Quantile(); {
	case isQuantile && q < 1:
		return max(policy.MinLatencies, 1, int64(math.Round(policy.MinTailOps/min(q, 1-q))))
	case m.IsLatency():
		return max(policy.MinLatencies, 1)
	case m.Name == Throughput:
		return policy.MinDueOps
	case m.IsOutcome():
		return max(policy.MinOutcomes, 1)
	}
	return 0
}

// SpellingIn returns the metric's name as it is written in text, such as p99.9 for p999. It returns m.Name if text does
// not have the name.
func (m Metric) SpellingIn(text string) string {
	p, _ := NewParser("metric", text, nil) // after an error, p still has the words before it
	for _, w := range p.words {
		if canonicalName(w.Text) == canonicalName(m.Name) {
			return string([]rune(text)[w.start:w.end])
		}
	}
	return m.Name
}

// isDuringAction reports whether the query's period includes that of an operator action.
func (q Query) isDuringAction(p *plan.Plan) bool {
	isNamed := func(a plan.Action) bool { return slices.Contains([]string{a.ID, a.Kind, a.Name}, q.Period.Name) }
	return q.Period.Place == DuringFault && slices.ContainsFunc(p.Actions, isNamed)
}

// describeLongerPeriod returns the change to a scenario that makes the query's period longer by the given factor. f is
// the query's forecast.
func (q Query) describeLongerPeriod(p *plan.Plan, f Forecast, factor float64) string {
	scaled := func(length time.Duration) string {
		seconds := length.Seconds() * factor
		if turns := p.Load.Turns; turns != nil { // the period may begin and end in the time slices of the other load
			seconds += 2 * turns.Slice.Seconds()
		}
		return quantity.Duration(time.Duration(math.Ceil(min(seconds, 1e9))) * time.Second)
	}
	src := plannedSource(p)
	entries := q.Faults(src)
	isEntryPeriod := q.Period.Place == DuringFault || (q.Period.Name == "" && len(entries) > 0)
	switch faultPhase, _ := src.Phase("fault"); {
	case slices.Contains([]string{"warmup", "baseline", "recovery"}, q.Period.Name):
		return fmt.Sprintf("timeline.%s: %s", q.Period.Name, scaled(f.Length))
	case len(src.Faults) == 0: // the period is the whole run, so a baseline of the needed length is enough
		return "timeline.baseline: " + scaled(f.Length)
	case isEntryPeriod && p.Repeat != nil:
		// One more interval makes up for a last repetition that does not fit.
		return "timeline.repeat.for: " + scaled(time.Duration(faultPhase.End-faultPhase.Start)+p.Repeat.Every)
	case isEntryPeriod && len(entries) == 1 && lastsAsLongAsItsForField(p, entries[0].ID):
		return fmt.Sprintf("for: %s in %s", scaled(f.Length), entries[0].ID)
	}
	return fmt.Sprintf("a total of %s %s", scaled(f.Length), f.Period)
}

// lastsAsLongAsItsForField reports whether the field "for" alone sets the length of the timeline entry with this id. It
// does not for a fault that ends by itself, such as a single pause.
func lastsAsLongAsItsForField(p *plan.Plan, id string) bool {
	return !slices.ContainsFunc(p.Faults, func(f plan.Fault) bool {
		k, _ := plan.LookupKind(f.Kind)
		endsByItself := f.Params.Has("length_ns") || f.Params.Has("restart_ns")
		return f.ID == id && k.Instant && endsByItself && !f.Params.Has("every_ns")
	})
}

// isEnoughAtRate reports whether all queries would have the needed number of operations if the plan's load had the
// given rate. They would not if a load entry sets a rate of its own in their period.
func isEnoughAtRate(queries []Query, p *plan.Plan, rate float64, need int64) bool {
	faster := *p
	faster.Load.Rate = rate
	return !slices.ContainsFunc(queries, func(q Query) bool {
		f, _ := q.Forecast(&faster)
		return f.AtLeast() < float64(need)
	})
}

// roundUpToTwoDigits rounds v up to a whole number with at most two significant digits.
func roundUpToTwoDigits(v float64) float64 {
	step := max(math.Pow(10, math.Floor(math.Log10(v))-1), 1)
	return math.Ceil(v/step) * step
}

// findRecoveryShortfall returns a shortfall if the run ends too soon after one of the query's faults to confirm a
// recovery.
func (q Query) findRecoveryShortfall(p *plan.Plan) *Shortfall {
	src := plannedSource(p)
	whole, _ := src.Phase("run")
	for _, f := range q.Faults(src) {
		if left := whole.End - f.End; left < stats.RecoveryDetectionTime {
			return &Shortfall{
				Certain: true,
				Problem: fmt.Sprintf("the run ends %s after %s, and confirming a recovery takes %s",
					quantity.Duration(time.Duration(left)), f.ID, quantity.Duration(time.Duration(stats.RecoveryDetectionTime))),
				Remedy: "use timeline.recovery: 5s, or more if the store takes longer to recover",
			}
		}
	}
	return nil
}
