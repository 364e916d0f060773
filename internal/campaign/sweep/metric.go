package sweep

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/expect"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/scenarios"
)

// A Metric is a value measured in a trial's fault phase, or in its baseline if it has no fault.
type Metric struct {
	expect.Metric
	Period   expect.Period
	Relative bool // whether it is divided by the trial's own baseline
}

func (f Metric) String() string {
	text := strings.TrimSpace(strings.Replace(f.Metric.String(), "(all)", "", 1) + " " + f.Period.String())
	if f.Relative {
		text += " / baseline"
	}
	return text
}

// Unit returns ns, per_s, count, or x for a ratio.
func (f Metric) Unit() string {
	switch {
	case f.Relative:
		return "x"
	case f.Name == "throughput":
		return "per_s"
	case f.counts():
		return "count"
	}
	return "ns"
}

// counts reports whether the figure is a number of events, often none.
func (f Metric) counts() bool {
	return slices.Contains([]string{"errors", "unknown", "fails", "leader_changes"}, f.Name)
}

// Of returns the metric's value in a trial, and whether the trial has it.
func (f Metric) Of(v Trial) (float64, bool) {
	if f.Name == "leader_changes" {
		return float64(v.LeaderChanges), true
	}
	p, ok := f.phase(v)
	value, known := f.in(v, p)
	if !f.Relative {
		return value, ok && known
	}
	base, based := v.phase("baseline")
	was, knew := f.in(v, base)
	if kind := f.kind(); f.Name == "throughput" {
		value *= evenArrivals(p, kind, v.Offered[kind])
		was *= evenArrivals(base, kind, v.Offered[kind])
	}
	return value / was, ok && known && based && knew && was > 0
}

func (f Metric) kind() string { return cmp.Or(f.Op, "all") }

// phase returns the phase of a visit that the figure is of.
func (f Metric) phase(v Trial) (run.Phase, bool) {
	p, ok := v.phase(cmp.Or(f.Period.Name, "fault"))
	if !ok && f.Period.Name == "" {
		return v.phase("baseline")
	}
	return p, ok
}

func (f Metric) in(v Trial, p run.Phase) (float64, bool) {
	// a kind is missing if the store completed none of it
	o := p.Ops[f.kind()]
	ok := len(p.Ops) > 0
	q, timed := v.latency(p, f.kind(), f.Service)
	switch f.Name {
	case "p50":
		return float64(q.P50), timed
	case "p90":
		return float64(q.P90), timed
	case "p99":
		return float64(q.P99), timed
	case "p999":
		return float64(q.P999), timed
	case "max":
		return float64(q.Max), timed
	case "throughput":
		return o.Rate, ok
	case "unknown":
		return float64(o.Unknown), ok
	case "fails":
		return float64(o.Fail), ok
	case "errors":
		return float64(o.Errors()), ok
	}
	if timed && q.N == 0 { // a closed loop that hung for the whole phase
		return float64(q.Max), true
	}
	ns, ok := v.Latencies[latencyKey(f.Metric, p.Name)]
	return ns, ok
}

// A Limit is a condition on a metric. Its threshold is the dose at which it becomes true.
type Limit struct {
	Text   string
	Metric Metric
	Value  float64
	Cmp    string

	noise float64 // of the curve that it is laid against, see [noise]
}

// holds reports whether a value of the figure is beyond the limit.
func (l Limit) holds(v float64) bool {
	switch l.Cmp {
	case "<":
		return v < l.Value
	case "<=":
		return v <= l.Value
	case ">":
		return v > l.Value
	case ">=":
		return v >= l.Value
	}
	return v == l.Value
}

// parseGoals reads the sentences of the sweep's file.
func (d *Design) parseGoals() (err error) {
	if d.Metric, d.Within, err = readUntil(d.Sweep); err != nil {
		return err
	}
	for _, w := range d.Sweep.Limits {
		if asksForMap(w.Text) {
			if err := d.planMap(w); err != nil {
				return err
			}
			continue
		}
		l, err := readLimit(w.Text)
		if err != nil {
			return d.Sweep.Mistake(w, err.Error(),
				"for example, throughput < 90% of baseline, leader_changes > 0 or unknown > 0")
		}
		d.Limits = append(d.Limits, l)
	}
	return nil
}

// checkOperations refuses a figure of operations that the clients of no setting send.
func (d *Design) checkOperations() error {
	sent := map[string]bool{"": true, "all": true}
	for _, s := range d.settings {
		sc, _, err := d.Sweep.Scenario(s.Levels)
		if err != nil {
			return err
		}
		for _, m := range sc.Workload.Mix {
			sent[m.Kind] = sent[m.Kind] || m.P > 0
		}
		for _, e := range sc.Timeline.Load {
			for _, m := range e.Mix {
				sent[m.Kind] = sent[m.Kind] || m.P > 0
			}
		}
	}
	words := append([]scenarios.Words{d.Sweep.Until}, d.Sweep.Limits...)
	words = slices.DeleteFunc(words, func(w scenarios.Words) bool { return asksForMap(w.Text) })
	for i, f := range append([]Metric{d.Metric}, metricsOf(d.Limits)...) {
		if !sent[f.Op] {
			return d.Sweep.Mistake(words[i], "the workload has no "+f.Op, "name an operation from workload.mix")
		}
	}
	return nil
}

// readUntil reads "p50(put) ±5%" or "p50(put) / baseline ±5%".
func readUntil(s *scenarios.Sweep) (f Metric, within float64, err error) {
	text := s.Until.Text
	if text == "" {
		return Metric{Metric: expect.Metric{Name: "p50", Op: "all"}}, 0, nil
	}
	const example = "for example, p50(put) ±5% or p50(put) / baseline ±5%"
	what, share, ok := strings.Cut(strings.NewReplacer("+/-", "±", "+-", "±").Replace(text), "±")
	if !ok {
		return f, 0, s.Mistake(s.Until, "until needs the width of the confidence interval", example)
	}
	if within, err = quantity.ParsePercent(strings.TrimSpace(share)); err == nil && within == 0 {
		err = fmt.Errorf("a confidence interval of ±%s cannot be reached", share)
	}
	if err != nil {
		return f, 0, s.Mistake(s.Until, err.Error(), example)
	}
	metric, divisor, relative := strings.Cut(what, "/")
	relative = relative && strings.EqualFold(strings.TrimSpace(divisor), "baseline")
	if relative {
		what = metric
	}
	// A sentence about a figure begins with it, whatever follows.
	sentence, err := expect.Parse(strings.TrimSpace(what) + " < 1x baseline")
	if err == nil {
		f, err = metricOf(sentence)
	}
	if err != nil {
		why, _, _ := strings.Cut(err.Error(), "\n") // what follows shows the sentence that was made up above
		return f, 0, s.Mistake(s.Until, why, example)
	}
	f.Relative = relative
	return f, within / 100, nil
}

func readLimit(text string) (l Limit, err error) {
	s, err := expect.Parse(text)
	if err != nil {
		return l, err
	}
	if l.Metric, err = metricOf(s); err != nil {
		return l, err
	}
	l.Text = text
	l.Cmp = s.Cmp
	switch s.Limit.Form {
	case expect.Time:
		l.Value = float64(s.Limit.Time)
	case expect.Ratio:
		if s.Reference() != "baseline" {
			return l, fmt.Errorf("a sweep's limit must be relative to the baseline, not to %s", s.Reference())
		}
		l.Metric.Relative = true
		l.Value = s.Limit.Ratio.Factor()
	case expect.Percent:
		return l, fmt.Errorf("a sweep's limit must be a count of operations, such as %s > 0", s.Metric.Name)
	default:
		l.Value = s.Limit.Value
	}
	return l, nil
}

// metricOf returns the figure that a sentence is about, if a visit has it.
func metricOf(s expect.Sentence) (Metric, error) {
	switch {
	case s.Check != expect.Compare:
		return Metric{}, fmt.Errorf("%s is not a metric", s)
	case s.Metric.Name == "time_to_recover" || s.Metric.Shard != "":
		return Metric{}, fmt.Errorf("%s is not available for every run of a sweep", s.Metric)
	case s.Period.Place == expect.DuringFault, s.Period.Name == "run":
		return Metric{}, fmt.Errorf("a sweep measures metrics by phase: remove during %s", s.Period.Name)
	}
	return Metric{Metric: s.Metric, Period: s.Period}, nil
}
