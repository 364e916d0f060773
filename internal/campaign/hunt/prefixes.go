package hunt

// A Step is a plan that is cut after one of its faults, and how often it then fails.
type Step struct {
	Last   string `json:"last"` // the kind of the last fault that is left; "" for the load alone
	Failed int    `json:"failed"`
	Tries  int    `json:"tries"`
}

// Ratio returns how often the step fails.
func (s Step) Ratio() Rate { return Rate{Hits: s.Failed, N: s.Tries} }

// Curve cuts a case after each of its faults, in the order of their time, and measures how often
// it then fails. What is measured of the whole case is its last step. After an error it returns the
// steps so far, with the error.
func Curve(c Case, whole Rate, tries int, fails Fails) (steps []Step, err error) {
	faults := c.inOrder()
	last := ""
	for n, f := range faults {
		c.Faults = faults[:n]
		r, err := Measure(c, tries, fails)
		if err != nil {
			return steps, err
		}
		steps, last = append(steps, Step{last, r.Hits, r.N}), f.Kind
	}
	return append(steps, Step{last, whole.Hits, whole.N}), nil
}
