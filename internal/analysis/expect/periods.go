package expect

// recovered is for how long a system must be as in the baseline to count as recovered.
const recovered = int64(1e9)

// Periods returns the time spans that decide an expectation: its own period and, for a relative limit, the reference
// phase. Both are empty for a check of the history and for a period that the run does not have.
func Periods(s Sentence, n Numbers) (own, reference []Span) {
	if s.Check != Compare && s.Check != Telemetry {
		return nil, nil
	}
	e := evaluation{s: s, n: n}
	if sp, ok := e.phase(e.reference()); ok && (s.NeedsBaseline() || s.Reference() != "") {
		reference = []Span{sp}
	}
	if s.Series.Stat == CatchUp {
		all, _ := e.phase("run")
		for _, f := range e.faults() {
			own = append(own, Span{f.End, max(f.End, all.End)})
		}
		return Union(own), nil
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
