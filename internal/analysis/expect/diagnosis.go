package expect

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// evalDiagnosis compares the expected root cause with the one that the diagnosis found in the expectation's period.
func (e *evaluation) evalDiagnosis() {
	if e.setInconclusiveIfUnverified() {
		return
	}
	if e.source.Diagnosis.Answer == "" || e.source.Diagnosis.Answer == run.NotChecked {
		why := "no diagnosis was made: " + strings.Join(e.source.Diagnosis.Missing, "; ")
		e.setInconclusive(run.TooLittleData, "%s", strings.TrimSuffix(why, ": "))
		return
	}
	spans, periodText := e.expr.Spans(e.source)
	if len(spans) == 0 {
		all, _ := e.source.Phase("run")
		spans = []run.Span{all}
	}
	t, ok := findMainSlowdown(e.source.Diagnosis.Slow, spans)
	if !ok {
		if b := e.source.Diagnosis.Bottleneck; b != nil && b.NoBaseline && e.expr.Culprit != "none" {
			periodText += ", or no baseline to show it; the bottleneck is " + b.Text
		}
		e.passIf(e.expr.Culprit == "none", "no client impact %s", periodText)
		return
	}
	if e.expr.Culprit == "none" {
		e.passIf(t.Answer == run.AnswerNoClientImpact, "diagnosis: %s", t.Text)
		return
	}
	for _, s := range t.Suspects {
		isExpectedNode := func(node string) bool { return strings.EqualFold(e.expr.At, node) }
		isAtPlace := e.expr.At == "" || e.expr.At == s.Role || slices.ContainsFunc(s.AllNodes(), isExpectedNode)
		if s.Culprit == e.expr.Culprit && isAtPlace && (len(t.Suspects) == 1 || wasActiveDuring(s, spans)) {
			e.passIf(true, "the diagnosis names %s, confidence %.2f", formatSuspect(s), s.Confidence)
			return
		}
	}
	if missing := e.source.Diagnosis.Missing; t.Answer == run.AnswerUnexplained && len(missing) > 0 {
		e.setInconclusive(run.TooLittleData, "the diagnosis lacked %s", strings.Join(missing, "; "))
		return
	}
	e.passIf(false, "diagnosis: %s", t.Text)
}

// wasActiveDuring reports whether a suspect overlaps spans. One slowdown can have causes that follow each other.
func wasActiveDuring(s run.Suspect, spans []run.Span) bool {
	_, overlaps := findMainSlowdown([]run.SlowTime{{Start: s.Onset, End: s.End}}, spans)
	return overlaps || s.End == 0
}

// formatSuspect formats a suspect as culprit@node, followed by the node's role if it has one.
func formatSuspect(s run.Suspect) string {
	name := s.Culprit + "@" + strings.Join(s.AllNodes(), ",")
	if s.Role != "" {
		name += fmt.Sprintf(" (%s)", s.Role)
	}
	return name
}

// findMainSlowdown returns the slowdown that cost the clients the most during spans. Its overlap must exceed half of
// its length or a quarter of spans, so that the end of an earlier slowdown does not count.
func findMainSlowdown(slow []run.SlowTime, spans []run.Span) (best run.SlowTime, ok bool) {
	for _, t := range slow {
		overlap := int64(0)
		for _, s := range spans {
			overlap += max(0, min(s.End, t.End)-max(s.Start, t.Start))
		}
		isDuring := 2*overlap > t.End-t.Start || 4*overlap > metric.TotalLength(spans)
		if isDuring && t.CostDuring(spans...) > best.CostDuring(spans...) {
			best = t
			ok = true
		}
	}
	return best, ok
}
