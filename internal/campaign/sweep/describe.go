package sweep

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/escape"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/scenarios"
)

// Label returns a setting's short name, which lists each varied field with its value.
func (d *Design) Label(s Setting) string {
	var out []string
	for i, l := range s.Levels {
		if l != "" && l != scenarios.AsWritten {
			out = append(out, d.uniqueName(i, shortName)+" "+l)
		}
	}
	if s.Control {
		out = append([]string{"no fault"}, out...)
	}
	if s.RampDirection != "" {
		out = append(out, "ramp "+s.RampDirection)
	}
	return strings.Join(out, ", ")
}

// uniqueName returns the path of a varied field as shortened by short. If another varied field has the same short name,
// it returns the whole path without "timeline.".
func (d *Design) uniqueName(factor int, short func(path string) string) string {
	path := d.Sweep.Factors[factor].Path
	if slices.ContainsFunc(d.Sweep.Factors,
		func(f scenarios.Factor) bool { return f.Path != path && short(f.Path) == short(path) }) {
		return strings.TrimPrefix(path, "timeline.")
	}
	return short(path)
}

// shortName returns the last element of a path or, for a field of a fault, the path relative to the fault.
func shortName(path string) string {
	if rest := pathWithinFault(path); rest != path {
		return rest
	}
	return path[strings.LastIndexByte(path, '.')+1:]
}

// pathWithinFault returns a path relative to its fault, or the unchanged path if it is not a field of a fault.
func pathWithinFault(path string) string {
	if rest, ok := strings.CutPrefix(path, faultsPath); ok {
		if _, field, ok := strings.Cut(rest, "]."); ok {
			return field
		}
	}
	return path
}

// RemainingWorkText describes the remaining runs and their duration.
func (d *Design) RemainingWorkText(done []Trial) string {
	minRuns, maxRuns := d.Runs(done)
	if maxRuns == 0 {
		return fmt.Sprintf("%s: all %d runs are done", d.Sweep.Name, len(done))
	}
	perTrial := float64(d.trialDuration(done))
	noun := "runs"
	count := fmt.Sprintf("%d", minRuns)
	duration := FormatDuration(float64(minRuns) * perTrial)
	if maxRuns > minRuns {
		count = fmt.Sprintf("%d to %d", minRuns, maxRuns)
		duration = duration + " to " + FormatDuration(float64(maxRuns)*perTrial)
	}
	switch {
	case d.Sweep.Standing:
		noun = "trials on long-running clusters"
	case d.Sweep.Stairs > 0:
		noun = "load steps"
	}
	text := fmt.Sprintf("%s: %s %s remaining, about %s", d.Sweep.Name, count, noun, duration)
	if d.Sweep.Search && len(d.Limits) > 0 {
		text += ", plus runs at the values that the search selects"
	}
	if d.Shard.Count > 1 {
		text += fmt.Sprintf("; shard %s", d.Shard)
	}
	if len(done) > 0 {
		text += fmt.Sprintf("; %d done", len(done))
	}
	return text
}

// trialDuration estimates how long a trial takes: the mean of the finished trials, or else the time that the scenario's
// timeline implies.
func (d *Design) trialDuration(done []Trial) time.Duration {
	if len(done) > 0 {
		sum := int64(0)
		for _, v := range done {
			sum += v.Duration
		}
		return time.Duration(sum / int64(len(done)))
	}
	sc, _, err := d.Sweep.Scenario(d.firstLevels())
	if err != nil { // Not expected: New has already parsed this scenario.
		return 0
	}
	if d.Sweep.Stairs > 0 {
		return d.Sweep.Stairs + (sc.Timeline.Warmup+sc.Timeline.Recovery+
			runOverhead)/time.Duration(len(d.Sweep.Factors[d.Dose].Levels))
	}
	if !d.Sweep.Standing {
		return sc.Timeline.Length() + runOverhead
	}
	rest, _ := d.restAfter([]string{sc.Timeline.Faults[0].Kind})
	return sc.Timeline.Faulty() + rest +
		(sc.Timeline.Length()+runOverhead)/time.Duration(len(d.settings)+len(d.controls))
}

// Describe prints the sweep's varied fields, its goals, and the order of its next block of trials.
func (d *Design) Describe(w io.Writer, done []Trial) error {
	var b strings.Builder
	fmt.Fprintln(&b, d.RemainingWorkText(done))
	fmt.Fprintln(&b)
	for _, f := range d.Sweep.Factors {
		fmt.Fprintf(&b, "%s: %s\n", f.Path, escape.SingleLine(strings.Join(f.Shown(), ", ")))
	}
	s := d.Sweep
	fmt.Fprintf(&b, "%s and %s in each block; each runs %s times", quantity.Plural(len(d.settings), "setting"),
		quantity.Plural(len(d.controls), "fault-free control"), d.Repeats())
	if d.TargetPrecision > 0 {
		fmt.Fprintf(&b, ", until the confidence interval of %s is within ±%s", d.Metric,
			quantity.Percent(d.TargetPrecision*100))
	}
	fmt.Fprintf(&b, "\nan invalid trial is retried, at most %d times per setting\n", s.Retries)
	for _, l := range d.Limits {
		fmt.Fprintf(&b, "threshold to find: %s\n", l.Text)
	}
	if d.FindsStabilityMap {
		b.WriteString("threshold to find: the highest load at which the store recovers\n")
	}
	next := d.Next(done)
	if len(next) > 0 {
		fmt.Fprintf(&b, "\nblock %d, in this order (seed %d):\n", next[0].Block+1, s.Seed)
	}
	for _, v := range next {
		fmt.Fprintf(&b, "  %s\n", escape.SingleLine(d.Label(v.Setting)))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// RemainingWork summarizes the trials that a sweep still has to run. It is the JSON form of the text that
// [Design.Describe] prints.
type RemainingWork struct {
	Name          string `json:"name"`
	Settings      int    `json:"settings"`
	Controls      int    `json:"controls"`
	MinRuns       int    `json:"runs_least"`
	MaxRuns       int    `json:"runs_most"`
	TrialDuration int64  `json:"run_ns"` // estimated duration of a trial
	Shard         Shard  `json:"shard,omitzero"`
	// NextBlock lists the settings that run next, in order, up to the end of the current repetition.
	NextBlock []string `json:"next_block"`
}

// RemainingWork returns the work that remains after the trials in done.
func (d *Design) RemainingWork(done []Trial) RemainingWork {
	o := RemainingWork{
		Name: d.Sweep.Name, Settings: len(d.settings), Controls: len(d.controls),
		TrialDuration: int64(d.trialDuration(done)), Shard: d.Shard, NextBlock: []string{},
	}
	o.MinRuns, o.MaxRuns = d.Runs(done)
	for _, v := range d.Next(done) {
		o.NextBlock = append(o.NextBlock, d.Label(v.Setting))
	}
	return o
}

// Line returns a trial's progress line, with the values of the main metric and of the metrics in the sweep's limits.
func (d *Design) Line(v Trial) string {
	text := fmt.Sprintf("block %-3d %-40s", v.Block+1, d.Label(v.Setting))
	if v.Excluded != "" {
		return text + "  excluded: " + v.Excluded
	}
	if d.FindsStabilityMap {
		text += fmt.Sprintf("  %-10s", v.Recovery)
	}
	value := d.Metric.FormatIn(v)
	if value == "" {
		return text + "  no value for " + d.Metric.String()
	}
	text = fmt.Sprintf("%s  %s %s", text, d.Metric, value)
	shown := map[string]bool{d.Metric.String(): true}
	for _, l := range d.Limits {
		if value := l.Metric.FormatIn(v); value != "" && !shown[l.Metric.String()] {
			shown[l.Metric.String()] = true
			text += fmt.Sprintf("  %s %s", l.Metric, value)
		}
	}
	if v.LimitUnreached {
		text += "  not reached"
	}
	if _, verdict := WorstTrial([]Trial{v}); verdict != run.Pass {
		text += "  " + strings.ToUpper(string(verdict))
	}
	return text
}

// Format formats a value in the unit of a [Metric].
func Format(v float64, unit string) string { return metric.FormatValue(v, unit) }
