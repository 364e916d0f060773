package hunt

// A Step is the failure rate of a case when only its first few faults are injected.
type Step struct {
	Last   string `json:"last"` // kind of the last injected fault; "" if no fault is injected
	Failed int    `json:"failed"`
	Tries  int    `json:"tries"`
}

// Ratio returns the number of failed runs out of all runs with this prefix of the faults.
func (s Step) Ratio() Rate { return Rate{Hits: s.Failed, N: s.Tries} }

// Curve measures the failure rate of each prefix of a case's faults. whole is the known rate of the complete case,
// which becomes the last element. After an error, it also returns the rates measured so far.
func Curve(c Case, whole Rate, tries int, fails Fails) (steps []Step, err error) {
	faults := c.faultsByStart()
	last := ""
	for n, f := range faults {
		c.Faults = faults[:n]
		r, err := Measure(c, tries, fails)
		if err != nil {
			return steps, err
		}
		steps = append(steps, Step{last, r.Hits, r.N})
		last = f.Kind
	}
	return append(steps, Step{last, whole.Hits, whole.N}), nil
}
