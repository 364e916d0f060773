package hunt

// A Step is the failure rate of a prefix of a plan.
type Step struct {
	Last   string `json:"last"` // kind of the prefix's last fault; "" for no fault
	Failed int    `json:"failed"`
	Tries  int    `json:"tries"`
}

// Ratio returns the step's failure rate.
func (s Step) Ratio() Rate { return Rate{Hits: s.Failed, N: s.Tries} }

// Curve measures the failure rate of each prefix of a case's faults. whole is the known rate of the complete case,
// which becomes the last step. After an error, Curve also returns the steps so far.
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
