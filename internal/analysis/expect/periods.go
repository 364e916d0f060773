package expect

// recovered is for how long a system must be as in the baseline to count as recovered.
const recovered = int64(1e9)

// Periods returns the times in which what happened decides a sentence: its own
// period, and the baseline, or the phase fault, if it is compared with that. A sentence about the
// history, and one about a time that the run does not have, has none.
func Periods(s Sentence, n Numbers) (own, reference []Span) {
	if s.Check != Compare {
		return nil, nil
	}
	e := evaluation{s: s, n: n}
	if sp, ok := e.phase(e.reference()); ok && (s.NeedsBaseline() || s.Reference() != "") {
		reference = []Span{sp}
	}
	if s.Metric.Name != "time_to_recover" {
		own, _ = e.spans()
		return own, reference
	}
	all, _ := e.phase("run")
	for _, f := range e.faults() {
		until := all.End
		if f.Recovery >= 0 {
			until = min(until, f.End+f.Recovery+recovered)
		}
		if until > f.End {
			own = append(own, Span{f.End, until})
		}
	}
	return Union(own), reference
}
