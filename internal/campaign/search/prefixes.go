package search

// A PrefixFailureRate is the failure rate of a case when only its first few faults are injected.
type PrefixFailureRate struct {
	LastFaultKind string `json:"last"` // kind of the last injected fault; "" if no fault is injected
	Failed        int    `json:"failed"`
	Tries         int    `json:"tries"`
}

// Ratio returns the number of failed runs out of all runs with this prefix of the faults.
func (r PrefixFailureRate) Ratio() FailureRate { return FailureRate{Hits: r.Failed, N: r.Tries} }

// MeasurePrefixFailureRates measures the failure rate of each prefix of a case's faults. whole is the known rate of the
// complete case, which becomes the last element. After an error, it also returns the rates measured so far.
func MeasurePrefixFailureRates(
	c Case, whole FailureRate, tries int, fails FailFunc,
) (steps []PrefixFailureRate, err error) {
	faults := c.faultsByStart()
	last := ""
	for n, f := range faults {
		c.Faults = faults[:n]
		r, err := MeasureFailureRate(c, tries, fails)
		if err != nil {
			return steps, err
		}
		steps = append(steps, PrefixFailureRate{last, r.Hits, r.N})
		last = f.Kind
	}
	return append(steps, PrefixFailureRate{last, whole.Hits, whole.N}), nil
}
