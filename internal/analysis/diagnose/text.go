package diagnose

import (
	"fmt"
	"strings"

	"brownout/internal/quantity"
	"brownout/internal/run"
)

// formatMetric formats a metric's name and value, preceded by its baseline value if base is not nil.
func formatMetric(s run.Signal, base *timeBreakdown) string {
	now := formatValue(s.Now, s.Unit)
	if s.Place != nil && s.Unit == "count" { // the mean number of threads or goroutines that wait there
		now += " waiters"
	}

	if base == nil {
		return s.Name + " " + now
	}
	return fmt.Sprintf("%s %s → %s", s.Name, formatValue(s.Before, s.Unit), now)
}

func formatValue(v float64, unit string) string {
	switch unit {
	case "ns":
		return quantity.Time(int64(v))
	case "share":
		return fmt.Sprintf("%.3g %%", 100*v)
	case "bytes_per_s":
		return quantity.BytesPerSecond(v)
	case "per_s":
		return quantity.ThreeDigits(v) + "/s"
	}
	return fmt.Sprintf("%.3g", v)
}

// summaryText summarizes a slowdown in one sentence, with the strongest evidence and the strongest client impact.
func (f *finding) summaryText(t run.SlowTime) string {
	impact := formatStrongestImpact(t.Felt)
	if f.before == nil {
		impact = formatHighestMedian(t.Felt) + ", no baseline"
	}
	if len(t.Suspects) == 0 {
		return "unknown: clients were slowed down (" + impact + "), and no measurement explains it"
	}
	if t.Answer == run.AnswerNoClientImpact {
		return t.Suspects[0].Describe() + ", with no client impact: " + firstEvidence(t.Suspects[0])
	}
	return briefSummary(t, f.dividedTime()) + "; " + impact
}

// dividedTime names the time that f's table divides.
func (f *finding) dividedTime() string {
	if f.before == nil {
		return "a request's time"
	}
	return "the added latency"
}

// briefSummary returns the causes of a slowdown with the strongest evidence. It returns "" if the slowdown has no known
// cause or no client impact. whole names the time of which the causes have their shares.
func briefSummary(t run.SlowTime, whole string) string {
	if len(t.Suspects) == 0 || t.Answer == run.AnswerNoClientImpact {
		return ""
	}

	text := t.Suspects[0].Describe() + ": " + firstEvidence(t.Suspects[0])
	for _, r := range t.Table {
		if r.State == run.Unexplained && r.Culprit == "" && r.Share > 0.5 {
			text += ", but " + formatPercent(r.Share) + " of " + whole + " is unattributed"
		}
	}
	return text + listFurtherSuspects(t.Suspects, whole)
}

// listFurtherSuspects returns a clause for each suspect after the first, with its share of whole.
func listFurtherSuspects(suspects []run.Suspect, whole string) (text string) {
	const maxListed = 4
	for _, s := range suspects[1:min(len(suspects), maxListed)] {
		text += "; also " + s.Describe()
		if s.Share != nil {
			text += ", " + formatPercent(*s.Share) + " of " + whole
		}
	}
	return text
}

// firstEvidence returns a suspect's first line of evidence without the node prefix and the explanation.
func firstEvidence(s run.Suspect) string {
	if len(s.Evidence) == 0 {
		return ""
	}
	text := strings.TrimPrefix(s.Evidence[0], s.Node+": ")
	for _, sig := range s.Signals {
		text = strings.TrimSuffix(text, "; "+sig.Why)
	}
	return text
}

// formatStrongestImpact formats the client metric that got worse by the largest factor.
func formatStrongestImpact(all []run.Felt) string {
	if len(all) == 0 {
		return "too few operations"
	}
	f := strongestImpact(all)
	before, now := f.Values(formatValue)
	return fmt.Sprintf("%s %s → %s", f.What, before, now)
}

// formatHighestMedian formats the highest median latency among the client metrics.
func formatHighestMedian(all []run.Felt) string {
	text := "too few operations"
	highest := 0.0
	for _, f := range all {
		if f.Unit == "ns" && !strings.HasPrefix(f.What, "p99") && f.Now > highest {
			_, now := f.Values(formatValue)
			text = f.What + " " + now
			highest = f.Now
		}
	}
	return text
}

func formatPercent(share float64) string { return fmt.Sprintf("%.0f %%", 100*share) }

// formatPrecisePercent is like [formatPercent], but shows one decimal for shares below 10 %.
func formatPrecisePercent(share float64) string {
	if share < 0.1 {
		return strings.TrimSuffix(fmt.Sprintf("%.1f", 100*max(share, 0)), ".0") + " %"
	}
	return formatPercent(share)
}

func formatNS(ns float64) string { return quantity.Time(int64(ns)) }
