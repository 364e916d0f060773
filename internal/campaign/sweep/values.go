package sweep

import (
	"cmp"
	"fmt"
	"slices"

	"brownout/internal/analysis/judge"
	"brownout/internal/analysis/metric"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// queries returns the queries whose values each trial stores: the plotted metrics, and the values that relative metrics
// are divided by. The baseline values are always included, for "brownout merge --relative".
func (d *Design) queries() (all []metric.Query) {
	add := func(q metric.Query) {
		if !slices.Contains(all, q) {
			all = append(all, q)
		}
	}
	metrics := d.Metrics()
	if pooled, isReplaced := d.PooledMedian(); isReplaced {
		metrics = append(metrics, pooled)
	}
	for _, f := range metrics {
		add(f.Query)
		if !f.CountsFromHeal() {
			add(f.In("baseline"))
			add(f.In(cmp.Or(f.Reference(), "baseline")))
		}
	}
	add(d.Metric.errorsQuery())
	add(Downtime.Query)
	return all
}

// errorsQuery returns the query that counts the errors among the metric's operations.
func (f Metric) errorsQuery() metric.Query {
	q := metric.NewQuery(metric.Errors, f.opKind(), f.Period)
	q.Shard = f.Shard
	return q
}

// measure evaluates the queries and adds the results to t.Values. src is the source of rec, with only the trial's own
// faults.
func (t *Trial) measure(rec *judge.Recording, src metric.Source, queries []metric.Query) {
	src.Phases = t.Phases
	if t.Values == nil {
		t.Values = map[string]metric.Measurement{}
	}
	for _, written := range queries {
		q := t.resolvePeriod(resolveOp(written, rec.PlannedLoad()))
		spans, _ := q.Spans(src)
		m := rec.WithBound(q, spans, q.Measure(src, metric.SamplePolicy{}))
		if m.Reason == run.TooLittleData && spans != nil && allClientsHung(src, spans) {
			if q.IsLatency() {
				waited := float64(metric.TotalLength(spans))
				m = metric.Measurement{Value: waited, Low: waited, IsLowerBound: true}
			} else if q.IsOutcome() {
				m = metric.Measurement{}
			}
		}
		t.Values[written.String()] = m
	}
}

// resolvePeriod returns q with its period replaced by the one that applies to this trial's phases.
func (t *Trial) resolvePeriod(q metric.Query) metric.Query {
	_, faulty := t.Phase("fault")
	_, recovers := t.Phase("recovery")
	switch {
	case t.Control && q.Period.Place == metric.DuringFault:
		return q.In("fault")
	case q.Period.Name != "" || q.CountsFromHeal():
	case q.Name == metric.LeaderChanges && recovers:
		// Count over the whole run, because an election may end after the fault has healed.
		return q.In("run")
	case !faulty:
		return q.In("baseline")
	}
	return q
}

// allClientsHung reports whether every client of a closed-loop load waited for the whole of spans.
func allClientsHung(src metric.Source, spans []run.Span) bool {
	all := metric.Ops{Kind: metric.AllOps}
	return !src.Load.Scheduled && src.Count(all, spans).All() == 0 && src.Completed(all, spans) == 0
}

// withOwnFaults returns src with only the time slice's faults, renumbered to the IDs that they have in the sweep file.
func (t timeSlice) withOwnFaults(src metric.Source) metric.Source {
	all := src.Faults
	src.Faults = nil
	for _, f := range all {
		if i := slices.Index(t.faults, f.ID); i >= 0 {
			f.ID = fmt.Sprintf("f%d", i+1)
			src.Faults = append(src.Faults, f)
		}
	}
	return src
}

// incompleteValueNotes returns notes on the valid trials in which the main metric or a limit's metric has no value, or
// only bounds.
func (d *Design) incompleteValueNotes(trials []Trial) (notes []string) {
	trials = slices.DeleteFunc(slices.Clone(trials), func(v Trial) bool {
		return v.Excluded != "" || v.Control || v.Values == nil
	})
	add := func(subject string, reason func(Trial) string) {
		n := 0
		first := ""
		for _, v := range trials {
			if why := reason(v); why != "" {
				first = cmp.Or(first, why)
				n++
			}
		}
		note := fmt.Sprintf("%s, in %d of %d trials: %s", subject, n, len(trials), first)
		if n > 0 && !slices.Contains(notes, note) {
			notes = append(notes, note)
		}
	}
	for _, f := range d.requestedMetrics() {
		add(f.String(), f.whyMissing)
		add(f.String(), f.whyLowerBound)
		add(f.String(), f.whyDistorted)
		add(f.String(), f.whyTooFewClients)
		for _, v := range trials { // The timeout may differ between settings.
			if note := text.TimeoutsNote(f.changedTimeoutsIn(v)); note != "" && !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	add("the verdict", whyInconclusive)
	for _, l := range d.Limits {
		add(l.Text, l.whyUndecided)
		add(l.Text, l.whyInterferenceDecides)
	}
	return notes
}

func whyInconclusive(v Trial) string {
	if v.Verdict != run.Inconclusive {
		return ""
	}
	return "inconclusive, although the timings are valid; see the run " + v.Run
}

func (f Metric) whyMissing(v Trial) string {
	if _, ok := f.ValueIn(v); ok {
		return ""
	}
	return "no value: " + cmp.Or(v.Values[f.Query.String()].Problem, v.Values[f.In(f.Reference()).String()].Problem,
		"it is 0 in the "+f.Reference()+" phase")
}

func (f Metric) whyLowerBound(v Trial) string {
	switch m := v.Values[f.Query.String()]; {
	case !m.IsLowerBound || m.Problem != "":
		return ""
	case f.IsLatency():
		return "the value is a lower bound, because requests failed or got no reply within workload.timeout"
	case f.CountsFromHeal() || f.Name == metric.Downtime:
		return "the run ended first, so the value is a lower bound; lengthen timeline.recovery"
	}
	return "the value is a lower bound, from the last bucket of a histogram"
}

func (l Limit) whyUndecided(v Trial) string {
	low, high := v.Values[l.Metric.Query.String()].Bounds()
	if l.Metric.Relative || l.isMetBy(low) == l.isMetBy(high) {
		return ""
	}
	return "the true value may be on either side of the limit"
}
