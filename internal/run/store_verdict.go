package run

// StoreVerdict returns the verdict that a run passes on to a command that measures the store, such as a sweep, and its
// reason. That command's own verdict is at least as severe, even if it cannot use the run's measurements.
//
// Expectations and problems of the measurement do not count, because the command has its own rules for them. Any other
// failure does. A failure that a doubt explains gives [Inconclusive].
func (r Result) StoreVerdict() (_ Verdict, why string) {
	missedExpectation := r.Reason == ExpectationMissed || r.WhyParts.Expectation > 0
	switch {
	case r.Verdict == Violation, r.Verdict == Fail && !missedExpectation:
		return r.Verdict, FirstLine(r.Why)
	case r.Verdict == Pass:
	case len(r.FailedNodes) > 0:
		return Inconclusive, FirstLine(r.FailedNodes[0].Node + " " + r.FailedNodes[0].State)
	case r.Progress.IsWithheldHang():
		return Inconclusive, FirstLine(r.Progress.Why)
	}
	return Pass, ""
}

// IsWithheldHang reports whether the store acknowledged no write for too long, but a doubt can explain that.
func (p Progress) IsWithheldHang() bool { return p.Verdict == "unknown" && p.End > p.Start }
