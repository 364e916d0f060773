package run

import "cmp"

// caveatSeparator separates a finding from its caveat.
const caveatSeparator = "; but "

// WithCaveat returns finding followed by caveat, a reason why the finding may be wrong.
func WithCaveat(finding, caveat string) string { return finding + caveatSeparator + caveat }

// AddCaveat appends caveat, a reason why the expectation's result may be wrong, to both Why and Caveat.
func (e *Expectation) AddCaveat(caveat string) {
	e.Brief = e.Finding()
	e.Why = WithCaveat(e.Why, caveat)
	if e.Caveat != "" {
		caveat = WithCaveat(e.Caveat, caveat)
	}
	e.Caveat = caveat
}

// Finding returns what was observed, without the caveat; see [Expectation.Brief].
func (e Expectation) Finding() string { return cmp.Or(e.Brief, e.Why) }
