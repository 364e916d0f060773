package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// The diagnosis does not know the timeline. This file places its slowdowns on it.

// A slowPeriod is a time in which requests were slow, with one text for each cause.
type slowPeriod struct {
	run.Span
	when     string
	causes   []string
	entries  []string      // the ids of the timeline's entries that coincide with it
	slowdown *run.SlowTime // nil if the diagnosis did not see it
}

// DiagnosisLines returns one line for each cause of each slow period, as in "during f1: disk on n1 (leader), …".
// Without slow periods, it returns one line that says so, or nil if there is no diagnosis.
func DiagnosisLines(r run.Result) (lines []string) {
	d := r.Diagnosis
	if d.Answer == "" {
		return nil
	}

	periods := slowPeriodsOf(r)
	if periods == nil || d.Answer == run.NotChecked {
		return []string{describeWholeRun(d)}
	}

	for _, p := range periods {
		for _, cause := range p.causes {
			lines = append(lines, p.when+": "+cause)
		}
	}

	const maxLines = 20
	if len(lines) > maxLines {
		lines = append(lines[:maxLines], fmt.Sprintf("and %d more; see brownout diagnose", len(lines)-maxLines))
	}
	return lines
}

// slowPeriodsOf returns the slow periods of a diagnosed run in time order.
func slowPeriodsOf(r run.Result) []slowPeriod {
	if r.Diagnosis.Answer == "" {
		return nil
	}
	periods := slices.Concat(diagnosedPeriods(r), undiagnosedPeriods(r))
	slices.SortStableFunc(periods, func(a, b slowPeriod) int { return cmp.Compare(a.Start, b.Start) })
	return periods
}

// describeWholeRun returns the answer of a diagnosis that lists no slowdown.
func describeWholeRun(d run.Diagnosis) string {
	switch b := d.Bottleneck; {
	case d.Answer != run.AnswerNoSlowdown:
		return RoundMeasurements(cmp.Or(d.Brief, d.Text))
	case b != nil && b.Culprit != run.CulpritUnknown:
		return "no slowdown; the bottleneck is " + BottleneckAsSuspect(*b).Describe()
	case len(d.Accounts) > 0 && len(d.Accounts[0].Nodes) > 0:
		return "no slowdown; nothing is saturated"
	}
	return "no slowdown"
}

// diagnosedPeriods returns the slowdowns of the diagnosis. One that recurs during the same fault is listed once.
func diagnosedPeriods(r run.Result) (periods []slowPeriod) {
	type key struct{ when, culprit, node string }
	listed := map[key]bool{}

	var all []slowPeriod
	hadImpact := map[string]bool{}
	spans := entrySpans(r)
	for _, t := range r.Diagnosis.Slow {
		p := slowPeriod{Span: run.Span{Start: t.Start, End: t.End}, entries: entriesDuring(spans, t), slowdown: &t}
		p.when = describeWhen(r, t, p.entries)
		hadImpact[p.when] = hadImpact[p.when] || t.Answer != run.AnswerNoClientImpact
		all = append(all, p)
	}

	for _, p := range all {
		t := *p.slowdown
		add := func(s run.Suspect, text string) {
			if k := (key{p.when, s.Culprit, s.Node}); !listed[k] {
				listed[k] = true
				p.causes = append(p.causes, text)
			}
		}

		// A slow node that clients did not wait for is no news next to one that they did wait for.
		if t.Answer == run.AnswerNoClientImpact && hadImpact[p.when] {
			continue
		}

		for _, s := range t.Suspects {
			add(s, s.Describe()+describeShare(t, s))
		}
		if len(t.Suspects) == 0 {
			add(run.Suspect{}, UnknownCause)
		}
		periods = append(periods, p)
	}
	return periods
}

func describeShare(t run.SlowTime, s run.Suspect) string {
	switch {
	case t.Answer == run.AnswerNoClientImpact:
		return ", with no client impact"
	case s.Share == nil:
		return ""
	case !HasBaseline(t):
		return fmt.Sprintf(", %.0f%% of the latency", 100**s.Share)
	}
	return fmt.Sprintf(", %.0f%% of the added latency", 100**s.Share)
}

// describeWhen names the timeline entries during which a slowdown occurred, or else its time and phase.
func describeWhen(r run.Result, t run.SlowTime, ids []string) string {
	if ids != nil {
		when := "during " + abbreviateIDs(ids, ", ")
		if slowRecovery(r).Overlap(run.Span{Start: t.Start, End: t.End}) > 0 {
			when += " and recovery"
		}
		return when
	}

	when := FormatRunTime(t.Start) + " to " + FormatRunTime(t.End)
	for _, p := range r.Phases {
		isMostlyInside := 2*(min(p.End, t.End)-max(p.Start, t.Start)) > t.End-t.Start
		if isMostlyInside && p.Name != "fault" {
			return when + inParentheses(p.Name)
		}
	}
	return when
}

// abbreviateIDs joins the first few ids.
func abbreviateIDs(ids []string, separator string) string {
	const maxIDs = 3
	if len(ids) > maxIDs {
		return strings.Join(ids[:maxIDs], separator) + "…"
	}
	return strings.Join(ids, separator)
}

// An entrySpan is the time of one repetition of a fault, load change or action.
type entrySpan struct {
	id string
	run.Span
}

func entrySpans(r run.Result) (spans []entrySpan) {
	add := func(id string, start, end int64) {
		if end > start {
			spans = append(spans, entrySpan{plan.EntryID(id), run.Span{Start: start, End: end}})
		}
	}

	for _, f := range r.Faults {
		add(f.ID, f.Start, f.End)
	}
	for _, e := range r.LoadEntries {
		add(e.ID, e.Start, e.End)
	}
	for _, a := range r.Actions {
		add(a.ID, a.Start, a.End)
	}
	return spans
}

// entriesDuring returns the ids of the faults, load changes and actions that coincide with much of a slowdown.
func entriesDuring(spans []entrySpan, t run.SlowTime) (ids []string) {
	slow := run.Span{Start: t.Start, End: t.End}
	for _, e := range spans {
		coincides := 3*e.Overlap(slow) > min(e.Length(), slow.Length())
		if coincides && !slices.Contains(ids, e.id) {
			ids = append(ids, e.id)
		}
	}
	return ids
}

// overlappingEntries returns the ids of the other timeline entries that were active together with an entry. Entries
// that merely follow each other do not count, although a heal takes a moment.
func overlappingEntries(spans []entrySpan, id string) (ids []string) {
	for _, own := range spans {
		if own.id != id {
			continue
		}
		for _, other := range spans {
			overlaps := 20*own.Overlap(other.Span) > min(own.Length(), other.Length())
			if overlaps && other.id != id && !slices.Contains(ids, other.id) {
				ids = append(ids, other.id)
			}
		}
	}
	return ids
}

func anyEntriesOverlap(r run.Result) bool {
	spans := entrySpans(r)
	return slices.ContainsFunc(r.Periods, func(p run.Period) bool { return overlappingEntries(spans, p.ID) != nil })
}

// undiagnosedPeriods returns the rows of the latency table that are clearly slow, but in which the diagnosis found no
// slowdown. It needs more time and more slow requests than a percentile does.
func undiagnosedPeriods(r run.Result) (periods []slowPeriod) {
	unknown := []string{"unknown, too brief or too irregular to diagnose"}

	var covered []string
	spans := entrySpans(r)
	recovery := slowRecovery(r)
	for _, t := range r.Diagnosis.Slow {
		if t.Answer == run.AnswerNoClientImpact {
			continue
		}
		covered = append(covered, entriesDuring(spans, t)...)
		if recovery.Overlap(run.Span{Start: t.Start, End: t.End}) > 0 {
			recovery = run.Span{}
		}
	}

	for _, p := range r.Periods {
		first := slices.IndexFunc(spans, func(e entrySpan) bool { return e.id == p.ID })
		medianRose, tailRose := compareWithBaseline(r, p.Ops, p.ReadWriteLatency)
		if first >= 0 && !slices.Contains(covered, p.ID) && (medianRose || tailRose) {
			periods = append(periods, slowPeriod{
				Span:    spans[first].Span,
				when:    "during " + p.ID,
				causes:  unknown,
				entries: []string{p.ID},
			})
		}
	}
	if recovery.Length() > 0 {
		periods = append(periods, slowPeriod{Span: recovery, when: "during recovery", causes: unknown})
	}
	return periods
}

// slowRecovery returns the recovery phase if most of its requests were slow, and otherwise an empty span.
func slowRecovery(r run.Result) run.Span {
	for _, p := range r.Phases {
		medianRose, _ := compareWithBaseline(r, p.Ops["all"], p.ReadWriteLatency)
		if p.Name == "recovery" && medianRose {
			return run.Span{Start: p.Start, End: p.End}
		}
	}
	return run.Span{}
}

// compareWithBaseline reports which percentiles of a row's reads, writes or all requests are far above the baseline's.
func compareWithBaseline(r run.Result, all run.Ops, byClass run.ReadWriteLatency) (medianRose, tailRose bool) {
	const medianFactor, tailFactor, minTailRise = 3, 5, int64(50 * time.Millisecond)
	compare := func(now, before run.Quantiles) {
		if before.P50 > 0 {
			medianRose = medianRose || now.P50 >= medianFactor*before.P50
			tailRose = tailRose || now.P99 >= max(tailFactor*before.P99, before.P99+minTailRise)
		}
	}

	for _, p := range r.Phases {
		if p.Name == "baseline" {
			compare(all.Response, p.Ops["all"].Response)
			compare(byClass.Reads, p.Reads)
			compare(byClass.Writes, p.Writes)
		}
	}
	return medianRose, tailRose
}
