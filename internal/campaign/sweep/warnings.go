package sweep

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/quantity"
	"brownout/scenarios"
)

// maxSettingsToCheck limits how many settings [Design.Warnings] resolves into plans, so that a dry run stays fast.
const maxSettingsToCheck = 32

// Warnings returns the mistakes in the sweep file that do not keep the sweep from running.
func (d *Design) Warnings() []string {
	warnings := append(d.Sweep.Warnings.Lines(), d.shortfallWarnings()...)
	if problem, remedy := d.explainZeroValue(); problem != "" {
		warnings = append(warnings, problem+", so its values are categories instead of an x axis\n  "+remedy)
	}
	return warnings
}

// explainZeroValue describes the field that would be the swept field if its values did not include zero. problem is ""
// if there is no such field. A field with only one other value, such as retries: [0, 3], is a mere switch.
func (d *Design) explainZeroValue() (problem, remedy string) {
	for i, f := range d.Sweep.Factors {
		if i == d.Dose {
			break
		}
		others := slices.DeleteFunc(slices.Clone(f.Levels), quantity.IsZero)
		if _, isNumeric := findNumberFormat(others); !isNumeric || len(others) < 2 || len(others) == len(f.Levels) {
			continue
		}
		zero := f.Levels[slices.IndexFunc(f.Levels, quantity.IsZero)]
		remedy = fmt.Sprintf("write %s: [%s]", f.Path, strings.Join(others, ", "))
		if d.isFaultField[i] {
			remedy += "; the sweep adds a fault-free control by itself"
		}
		return fmt.Sprintf("%s is not numeric because it includes %s", f.Path, zero), remedy
	}
	return "", ""
}

// shortfallWarnings returns a warning for the main metric and for each limit if some trials will have too little data
// for it. A trial reports a percentile of however few operations it has, so without the warning the mistake would go
// unnoticed.
func (d *Design) shortfallWarnings() (warnings []string) {
	if d.Sweep.Stairs > 0 || d.FindsStabilityMap { // the scenario's timeline does not give the length of these trials
		return nil
	}
	var goals []Limit
	if text := d.Sweep.Until.Text; text != "" {
		goals = append(goals, Limit{Text: text, Metric: d.Metric})
	}
	goals = append(goals, d.Limits...)
	worst := make([]*metric.Shortfall, len(goals))
	worstSetting := make([]Setting, len(goals))
	checked := min(len(d.settings), maxSettingsToCheck)
	for k := 0; k < checked && goals != nil; k++ {
		setting := d.settings[k*(len(d.settings)-1)/max(checked-1, 1)]
		sc, _, err := d.Sweep.Scenario(setting.Levels)
		if err != nil {
			continue // [New] has reported invalid settings
		}
		p, err := scenarios.ResolveBrief(sc, sc.Seed, "")
		if err != nil {
			continue
		}
		for i, goal := range goals {
			reference := goal.Metric.Reference()
			if d.sharesCluster() { // the pauses between trials serve as baselines
				reference = ""
			}
			s := goal.Metric.FindShortfall(p, metric.SamplePolicy{MinTailOps: 1}, reference, goal.Text)
			if s != nil && (worst[i] == nil || s.Factor > worst[i].Factor) {
				worst[i], worstSetting[i] = s, setting
			}
		}
	}
	for i, s := range worst {
		if s != nil {
			outcome := "have too little data"
			if label := d.Label(worstSetting[i]); label != "" {
				outcome += " at " + label
			}
			warnings = append(warnings, s.Warning(goals[i].Text, outcome))
		}
	}
	return warnings
}
