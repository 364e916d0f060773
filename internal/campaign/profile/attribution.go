package profile

// This file decides which cell a finding belongs to. Up to method 2, a run held the trials of several cells, and a cell
// was blamed only once it had caused the finding in a run of its own.

import "slices"

func (c *cellState) strongestStepInRun(name string) (step int) {
	for _, t := range c.trials {
		if t.Run == name {
			step = max(step, t.step)
		}
	}
	return step
}

// consistencyOfCell returns the verdict of the checks for one cell. A violation in a run of several cells makes the
// verdict unknown, until the cell has passed a repeat and another cell of that run has repeated the violation.
func (p progress) consistencyOfCell(c *cellState) Consistency {
	verdicts := map[Consistency]bool{}
	for _, t := range c.trials {
		switch {
		case t.Consistency != Violated || t.hadOwnRun:
			verdicts[t.Consistency] = true
		case slices.Contains(c.suspectTrials(), t) || !p.isViolationAttributed(t.Run):
			verdicts[ConsistencyUnknown] = true
		}
	}
	for _, verdict := range []Consistency{Violated, ConsistencyUnknown, Consistent} {
		if verdicts[verdict] {
			return verdict
		}
	}
	return NotChecked
}

// isViolationAttributed reports whether a cell that took part in the named run has caused a violation on its own.
func (p progress) isViolationAttributed(name string) bool {
	return slices.ContainsFunc(p.cells, func(c *cellState) bool {
		return slices.ContainsFunc(c.trials, func(t *cellTrial) bool { return t.Run == name }) &&
			slices.ContainsFunc(c.trials, func(t *cellTrial) bool { return t.hadOwnRun && t.Consistency == Violated })
	})
}

// suspectTrials returns the trials in shared runs with a finding that were not repeated, either in a run of their own
// or in a run without a finding.
func (c *cellState) suspectTrials() (suspects []*cellTrial) {
	for _, t := range c.trials {
		repeats := func(other *cellTrial) bool {
			return other.step == t.step && other.Block > t.Block && (other.hadOwnRun || other.Finding == nil)
		}
		if t.Finding != nil && !t.hadOwnRun && !slices.ContainsFunc(c.trials, repeats) {
			suspects = append(suspects, t)
		}
	}
	return suspects
}
