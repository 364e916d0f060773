package metric

import (
	"fmt"

	"brownout/internal/plan"
	"brownout/internal/run"
)

// Faults returns the faults that the query depends on.
func (q Query) Faults(src Source) (out []Fault) {
	if q.Period.BeforeFaults() {
		return nil
	}
	name := q.withEntriesOf(src).EntryName()
	for _, f := range src.Faults {
		if name == "" || f.Kind == name || plan.EntryID(f.ID) == name || f.Name == name {
			out = append(out, f)
		}
	}
	return out
}

// UnverifiedReason returns a reason if the query cannot be judged regardless of its value: a fault or fix that it
// depends on was not injected, not verified or not healed. Otherwise why is "".
func (q Query) UnverifiedReason(src Source) (r run.Reason, why string) {
	r, problem, measurement := q.UnverifiedParts(src)
	return r, problem + reasonSuffix(measurement)
}

// UnverifiedParts is like [Query.UnverifiedReason], but returns the problem and the probe's measurement separately.
func (q Query) UnverifiedParts(src Source) (r run.Reason, problem, measurement string) {
	faults := q.Faults(src)
	if name := q.EntryName(); name != "" && len(faults) == 0 {
		return run.FaultNotFired, fmt.Sprintf("there was no fault %s", name), ""
	}
	for _, f := range faults {
		switch {
		case !f.Fired:
			return run.FaultNotFired, fmt.Sprintf("%s %s was never injected", f.ID, f.Kind), f.Explanation()
		case f.Bit == run.EffectAbsent:
			return run.FaultHadNoEffect, fmt.Sprintf("%s %s had no verified effect", f.ID, f.Kind), f.Explanation()
		case f.Bit != run.EffectVerified:
			return run.FaultUnmeasured, fmt.Sprintf("%s %s was not measured", f.ID, f.Kind), f.Explanation()
		case f.Healed == run.HealedNo && (q.CountsFromHeal() || q.Period.Name == "recovery"):
			return run.FaultNotHealed, fmt.Sprintf("%s %s was not verified as healed", f.ID, f.Kind), f.Explanation()
		}
	}
	if q.Period != Phase("fixed") {
		return "", "", ""
	}
	if len(src.Fixes) == 0 {
		return run.FixUnverified, "there was no fix", ""
	}
	for _, f := range src.Fixes {
		switch f.TookHold {
		case run.EffectVerified:
		case run.EffectAbsent:
			return run.FixUnverified, fmt.Sprintf("%s %s did not take effect", f.ID, f.Kind), f.Why
		default:
			return run.FixUnverified, fmt.Sprintf("the effect of %s %s was not measured", f.ID, f.Kind), f.Why
		}
	}
	return "", "", ""
}

// Phase returns the span of the named phase, and whether the run has it. The name "run" covers all phases except the
// warm-up.
func (src Source) Phase(name string) (run.Span, bool) {
	var all run.Span
	for _, p := range src.Phases {
		if p.Name == name {
			return run.Span{Start: p.Start, End: p.End}, p.End > p.Start
		}
		if p.Name != "warmup" {
			if all.End == 0 {
				all.Start = p.Start
			}
			all.End = p.End
		}
	}
	return all, name == "run" && all.End > all.Start
}

// Spans returns the time spans that the query measures, and their description for messages.
func (q Query) Spans(src Source) (spans []run.Span, periodText string) {
	if q.Period.Place == DuringFault {
		for _, f := range q.Faults(src) {
			if end := src.faultEnd(f); end > f.Start {
				spans = append(spans, run.Span{Start: f.Start, End: end})
			}
		}
		return Union(spans), q.Period.String()
	}
	name, periodText := q.Period.Name, q.Period.String()
	if _, hasFaultPhase := src.Phase("fault"); name == "" && !hasFaultPhase && len(src.Faults) == 0 {
		name = "run"
		periodText = "in run"
	} else if name == "" {
		name = "fault"
		periodText = "during faults"
	}
	if sp, ok := src.Phase(name); ok {
		spans = []run.Span{sp}
	}
	return spans, periodText
}

// faultEnd returns the time at which a fault ended, or the end of the run if it never did.
func (src Source) faultEnd(f Fault) int64 {
	if f.End > f.Start {
		return f.End
	}
	sp, _ := src.Phase("run")
	return sp.End
}

func reasonSuffix(why string) string {
	if why == "" {
		return ""
	}
	return ": " + why
}
