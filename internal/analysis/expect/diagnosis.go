package expect

import (
	"fmt"
	"strings"

	"brownout/internal/analysis/metric"
	"brownout/internal/run"
)

// evalDiagnosis compares the expected root cause with the one that the diagnosis found in the expectation's period.
func (e *evaluation) diagnosis() {
	if r, why := e.s.Unproven(e.n); why != "" {
		e.unclear(r, "%s", why)
		return
	}
	if e.n.Diagnosis.Answer == "" || e.n.Diagnosis.Answer == run.NotChecked {
		why := "no diagnosis was made: " + strings.Join(e.n.Diagnosis.Missing, "; ")
		e.unclear(run.TooLittle, "%s", strings.TrimSuffix(why, ": "))
		return
	}
	spans, words := e.s.Spans(e.n)
	if len(spans) == 0 {
		all, _ := e.n.Phase("run")
		spans = []metric.Span{all}
	}
	t, ok := slowIn(e.n.Diagnosis.Slow, spans)
	if !ok {
		if b := e.n.Diagnosis.Bottleneck; b != nil && b.NoBaseline && e.s.Culprit != "none" {
			words += ", or no baseline to show it; the bottleneck is " + b.Text
		}
		e.verdict(e.s.Culprit == "none", "no client impact %s", words)
		return
	}
	if e.s.Culprit == "none" {
		e.verdict(t.Answer == run.Hidden, "diagnosis: %s", t.Text)
		return
	}
	for _, s := range t.Suspects {
		if s.Culprit == e.s.Culprit && (e.s.At == "" || e.s.At == s.Role || strings.EqualFold(e.s.At, s.Node)) {
			e.verdict(true, "the diagnosis names %s, confidence %.2f", suspect(s), s.Confidence)
			return
		}
	}
	if missing := e.n.Diagnosis.Missing; t.Answer == run.Unclear && len(missing) > 0 {
		e.unclear(run.TooLittle, "the diagnosis lacked %s", strings.Join(missing, "; "))
		return
	}
	e.verdict(false, "diagnosis: %s", t.Text)
}

// formatSuspect formats a suspect as culprit@node, followed by the node's role if it has one.
func suspect(s run.Suspect) string {
	name := s.Culprit + "@" + s.Node
	if s.Role != "" {
		name += fmt.Sprintf(" (%s)", s.Role)
	}
	return name
}

// bestOverlappingSlowTime returns the slow period that overlaps spans the most. The overlap must exceed half of the
// period or a quarter of spans, so that the tail of an earlier slow period does not count.
func slowIn(slow []run.SlowTime, spans []metric.Span) (best run.SlowTime, ok bool) {
	most := int64(0)
	for _, t := range slow {
		common := int64(0)
		for _, s := range spans {
			common += max(0, min(s.End, t.End)-max(s.Start, t.Start))
		}
		if common > most && (2*common > t.End-t.Start || 4*common > metric.Total(spans)) {
			best = t
			most = common
			ok = true
		}
	}
	return best, ok
}
