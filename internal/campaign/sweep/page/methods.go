package page

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/sweep"
	"brownout/internal/quantity"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

// roundToThreeDigits rounds an estimated threshold.
func roundToThreeDigits(v float64) float64 { return quantity.RoundToDigits(v, 3) }

// MethodsParagraph returns a methods paragraph for a paper, generated from the runs' manifests and plans.
func MethodsParagraph(d *sweep.Design, trials []sweep.Trial, r sweep.Results) string {
	var hosts, targets []string
	var first run.Manifest
	seen := map[string]bool{}
	for _, v := range trials {
		if seen[v.Dir()] {
			continue
		}
		m, err := run.ReadManifest(run.FS(v.Dir()))
		if err != nil {
			continue // A run that never started has no manifest.
		}
		seen[v.Dir()] = true
		if t := strings.TrimSpace(m.Target.Kind + " " + m.Target.Version); !slices.Contains(targets, t) {
			targets = append(targets, t)
		}
		if first.Run == "" {
			first = m
		}
		if h := text.DescribeHardware(m.Host); !slices.Contains(hosts, h) {
			hosts = append(hosts, h)
		}
	}
	slices.Sort(targets)
	s := d.Sweep
	var b strings.Builder
	fmt.Fprintf(&b, "We ran %s with brownout %s (sweep %s, seed %d) on %s. ", strings.Join(targets, " and "),
		first.Version, s.Name, s.Seed, strings.Join(hosts, " and on "))
	var factors []string
	for i, f := range s.Factors {
		factors = append(factors, fmt.Sprintf("%s (%s = %s)", d.FactorName(i), f.Path, strings.Join(f.Shown(), ", ")))
	}
	fmt.Fprintf(&b, "We varied %s%s. ", strings.Join(factors, " and "), describeCombinations(d))
	b.WriteString(describeSetup(d, trials))
	b.WriteString(describeOrder(d, trials))
	fmt.Fprintf(&b, "%d of %d trials were valid. ", r.Counted, r.Trials)
	for _, l := range r.LeftOut {
		fmt.Fprintf(&b, "We excluded %d for the reason “%s”. ", l.N, l.Why)
	}
	maxForeignCPU := 0.0
	for _, v := range trials {
		if v.Excluded == "" {
			maxForeignCPU = max(maxForeignCPU, v.ForeignCPU)
		}
	}
	fmt.Fprintf(&b, "During valid trials, other processes used up to %.0f %% of the host's CPU time. ",
		100*maxForeignCPU)
	b.WriteString(describeMetrics(d, trials))
	summary := "geometric means with 95 % confidence intervals (Student's t on logarithms"
	if d.Metric.IsOutcome() || d.Metric.Name == metric.LeaderChanges {
		summary = "arithmetic means with their range (lowest to highest trial"
	} else if d.Metric.MayBeZero() {
		summary = "arithmetic means with 95 % confidence intervals (Student's t"
	}
	fmt.Fprintf(&b, "Values are %s, n = %s). ", summary, formatTrialCounts(r))
	if slices.ContainsFunc(r.Settings, func(m sweep.SettingResult) bool { return m.FailedPercent > 0 }) {
		b.WriteString("A failed operation counts with a latency of at least the client timeout. ")
	}
	if d.TargetPrecision > 0 {
		fmt.Fprintf(&b, "Each setting was repeated until the confidence interval of %s was within ±%s, or %d times; "+
			"with this stopping rule, the intervals' coverage is somewhat below 95 %%. ",
			d.Metric, quantity.Percent(d.TargetPrecision*100), s.Repeats.Most)
	}
	if s.Search {
		b.WriteString("A search chose the values: it narrowed the range around each limit, " +
			"then repeated values on both sides. ")
	}
	if d.Dose >= 0 && len(d.Curves(trials)) > 1 {
		b.WriteString("In the figures, points at the same value are drawn side by side. ")
	}
	if len(r.Zones) > 0 {
		b.WriteString("A threshold is where a weighted least-squares line through the medians of nearby settings " +
			"meets the limit, with Fieller's 95 % confidence interval, widened to at least ±2.5 %; " +
			"if the metric jumps or can be 0, or no value near the limit was tested, " +
			"we report the range between the two adjacent tested values. ")
	}
	return strings.TrimSpace(b.String())
}

// formatTrialCounts formats the number of valid trials per setting, as a range if the settings differ.
func formatTrialCounts(r sweep.Results) string {
	var counts []int
	for _, m := range r.Settings {
		counts = append(counts, m.N)
	}
	if counts == nil {
		return "0"
	}
	ends := []string{fmt.Sprint(slices.Min(counts)), fmt.Sprint(slices.Max(counts))}
	return strings.Join(slices.Compact(ends), " to ")
}
