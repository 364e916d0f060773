package sweep

import (
	"brownout/internal/campaign/inputs"
	"brownout/internal/plan"
	"brownout/scenarios"
)

// Inputs returns the programs and files of all listed settings.
func (d *Design) Inputs() (*inputs.Set, error) {
	var plans []*plan.Plan
	for _, s := range d.settings {
		sc, _, err := d.Sweep.Scenario(d.completeLevels(s))
		if err != nil {
			return nil, err
		}
		p, err := scenarios.ResolveBrief(sc, sc.Seed, "")
		if err != nil {
			return nil, err
		}
		plans = append(plans, p)
	}
	return inputs.Of(plans...)
}
