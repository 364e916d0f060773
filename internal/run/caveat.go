package run

import "strings"

// caveatSeparator joins a finding and the reason to doubt it.
const caveatSeparator = "; but "

// WithCaveat returns a finding followed by the reason to doubt it.
func WithCaveat(finding, caveat string) string { return finding + caveatSeparator + caveat }

// AddCaveat adds a reason to doubt the expectation's result to Why and Caveat.
func (e *Expectation) AddCaveat(caveat string) {
	e.Why = WithCaveat(e.Why, caveat)
	if e.Caveat != "" {
		caveat = WithCaveat(e.Caveat, caveat)
	}
	e.Caveat = caveat
}

// Finding returns Why without the caveat.
func (e Expectation) Finding() string { return strings.TrimSuffix(e.Why, caveatSeparator+e.Caveat) }
