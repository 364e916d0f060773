package text

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/run"
)

// unreachedLimit stands in place of a verdict for a limit that the store stayed below.
const unreachedLimit = "not_reached"

// VerdictSymbol returns the symbol for a verdict, such as ✓ or ✗. Only a check that ran and passed gets ✓.
func VerdictSymbol(verdict string) string {
	switch verdict {
	case "pass", "ok", "yes", "quiet":
		return "✓"
	case "fail", "violation", "illegal", "lost", "no", "diverged", "stuck", "hang":
		return "✗"
	case run.NotChecked:
		return "–"
	case unreachedLimit:
		return "○"
	}
	return "?"
}

// VerdictLabel returns the label that reports print for a verdict.
func VerdictLabel(verdict string) string {
	if verdict == run.NotChecked {
		return notCheckedLabel
	}
	return verdict
}

const notCheckedLabel = "not checked"

// verdictUnclaimed is what reports show for a check that passed, although the run saw something against it that the
// scenario does not claim.
const verdictUnclaimed = "unclaimed"

// shownVerdict returns the verdict with which to show a check, or an expectation of it.
func shownVerdict(r run.Result, check, verdict string) string {
	if VerdictSymbol(verdict) == "✓" && r.DescribeUnclaimed(check) != "" {
		return verdictUnclaimed
	}
	return verdict
}

// EffectLabel returns the label that states whether a probe verified that a fault or a fix took effect.
func EffectLabel(b run.Bit) string {
	return cmp.Or(map[run.Bit]string{run.EffectVerified: "verified", run.EffectAbsent: "not verified"}[b],
		"not measured")
}

// HealLabel returns the label that states whether a probe verified that a fault's effect was gone after the fault was
// removed.
func HealLabel(h run.Healed) string {
	return cmp.Or(map[run.Healed]string{run.HealedYes: "healed", run.HealedNo: "not healed"}[h], "heal not verified")
}

// HasOperations reports whether the workload of a run sent any operation.
func HasOperations(r run.Result) bool {
	return slices.ContainsFunc(r.Phases, func(p run.Phase) bool {
		all := p.Ops["all"]
		return all.All() > 0 || all.NotMeasured
	})
}

// MarkSkippedChecks returns a copy of r in which each check that had no data has the verdict [run.NotChecked]. Stored
// results can have "ok" or "unknown" for such checks. Every output format passes a result through this function before
// rendering it.
func MarkSkippedChecks(r run.Result) run.Result {
	const noOps = "no operation was sent"
	markUnchecked := func(verdict, why *string, stored string, empty bool, defaultWhy string) {
		if *verdict == stored && empty {
			*verdict, *why = run.NotChecked, cmp.Or(*why, defaultWhy)
		}
	}
	idle := !HasOperations(r)
	r.Consistency = markHistoryIfUnchecked(r.Consistency)
	if n := r.Consistency.Counts; n != (run.Counts{}) { // results of the earliest versions have no operation counts
		c := &r.Consistency
		markUnchecked(&c.Verdict, &c.Why, "ok", n.Reads == 0, "no read completed")
		markUnchecked(&c.Verdict, &c.Why, "ok", n.Writes+n.Unknown == 0, "no write took effect")
	}
	markUnchecked(&r.Durability.Verdict, &r.Durability.Why, "ok", r.Durability.Acknowledged == 0,
		"no write was acknowledged")
	wasCompared := len(r.Replicas.States) >= 2 || r.Replicas.ComparedKeys > 0
	markUnchecked(&r.Replicas.Verdict, &r.Replicas.Why, "ok", !wasCompared, "")
	markUnchecked(&r.Replicas.Verdict, &r.Replicas.Why, "unknown", r.Replicas.Why == "", "")
	markUnchecked(&r.Progress.Verdict, &r.Progress.Why, "unknown", idle, noOps)
	markUnchecked(&r.Load.Verdict, &r.Load.Why, "ok", idle, noOps)
	markUnchecked(&r.Host.Noise, &r.Host.Why, "quiet", len(r.Phases) == 0, "no phase started")
	markUnchecked(&r.Host.Noise, &r.Host.Why, "unknown", r.Host.ForeignCPU == 0, "the host was not measured")
	served := slices.ContainsFunc(r.Phases, func(p run.Phase) bool { return p.Ops["all"].OK > 0 })
	if d := &r.Diagnosis; d.Answer == run.AnswerNoSlowdown && !served {
		d.Answer = run.NotChecked
		d.Text = notCheckedLabel + ": no operation succeeded"
	}
	return r
}

// markHistoryIfUnchecked is like [MarkSkippedChecks] for the consistency result alone. It changes the verdict "ok" to
// [run.NotChecked] if the history is empty or if Why is set. An "ok" verdict has a Why only if the history proves
// nothing.
func markHistoryIfUnchecked(c run.Consistency) run.Consistency {
	if c.Verdict == "ok" && (c.Ops == 0 || c.Why != "") {
		c.Verdict = run.NotChecked
		c.Why = cmp.Or(c.Why, "the history is empty")
	}
	return c
}

// skippedChecksNote names the checks that a run could not make, and those with unclaimed observations, or returns "".
func skippedChecksNote(r run.Result) string {
	r = MarkSkippedChecks(r)
	var names []string
	if r.Consistency.Verdict == run.NotChecked && !hasOnlyWorkloadChecks(r) {
		names = append(names, "linearizability")
	}
	if r.Durability.Verdict == run.NotChecked && !hasOnlyWorkloadChecks(r) {
		names = append(names, "durability")
	}
	for _, c := range r.Checks {
		if c.Verdict == run.NotChecked {
			names = append(names, c.Name)
		}
	}

	var unclaimed []string
	for _, u := range r.Unclaimed {
		unclaimed = append(unclaimed, fmt.Sprintf("%d against %s", u.Count, u.Check))
	}
	return joinNonEmpty("; ", withLabel(notCheckedLabel+": ", strings.Join(names, ", ")),
		withLabel("unclaimed observations: ", strings.Join(unclaimed, ", ")))
}

// lowerBoundsNote names the expectations whose value is only a lower bound, or returns "".
func lowerBoundsNote(r run.Result) string {
	var texts []string
	for _, e := range r.Expectations {
		if e.AtLeast && e.Observed != nil {
			texts = append(texts, e.Text+" ("+FormatObservedValue(e)+")")
		}
	}
	return withLabel("only a lower bound: ", strings.Join(texts, ", "))
}

// longerOutageNote names an outage that a limit on downtime left out, or returns "".
func longerOutageNote(r run.Result) string {
	for _, e := range r.Expectations {
		if e.LongerOutage != nil {
			return fmt.Sprintf("%s leaves out a longer outage: %s",
				joinNonEmpty(" ", e.Text, e.Period), DescribeOutage(*e.LongerOutage))
		}
	}
	return ""
}

// VerdictNotes returns all that qualifies a verdict. Every view of a verdict prints these lines.
func VerdictNotes(r run.Result) []string {
	notes := scopeNotes(r)
	for _, w := range r.Warnings {
		notes = append(notes, "warning: "+w)
	}
	return notes
}

// scopeNotes returns the [VerdictNotes] that are not warnings.
func scopeNotes(r run.Result) []string {
	notes := []string{"", unreachedLimitsNote(r.Faults), lowerBoundsNote(r), longerOutageNote(r), skippedChecksNote(r)}
	if g := r.Guarantee; g != nil {
		notes[0] = g.Text // The text itself says that it is about a guarantee.
	}
	if r.LongestDowntime().Max > 0 {
		notes = append(notes, TimeoutsNote(run.ChangedTimeouts(r.Target.Stores)))
	}
	return slices.DeleteFunc(notes, func(note string) bool { return note == "" })
}

// WasInjected reports whether a fault was ever active.
func WasInjected(f run.Fault) bool { return f.Start != 0 || f.End != 0 }
