// Package tablecheck checks that the answer of a diagnosis agrees with its table.
package tablecheck

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/run"
)

// tolerance is the share of a table by which sums may differ, because a table does not list its smallest rows.
const tolerance = 0.04

// Check returns the contradictions between the first line of a run's diagnosis, its suspects and its tables.
func Check(d run.Diagnosis) error {
	var errs []error
	isFirstLine := func(t run.SlowTime) bool { return t.Text == d.Text && t.Answer == d.Answer }
	if len(d.Slow) > 0 && !slices.ContainsFunc(d.Slow, isFirstLine) {
		errs = append(errs, fmt.Errorf("%q describes none of the slowdowns", d.Text))
	}

	for _, t := range d.Slow {
		if t.Answer == run.AnswerNoClientImpact {
			continue
		}
		if err := checkSlowdown(t); err != nil {
			errs = append(errs, fmt.Errorf("%q: %w", t.Text, err))
		}
	}
	return errors.Join(errs...)
}

func checkSlowdown(t run.SlowTime) error {
	unclaimed := map[string]float64{} // by culprit: the rows' share minus the suspects' share
	for _, r := range t.Table {
		if r.Culprit != "" {
			unclaimed[r.Culprit] += r.Share
		}
	}
	for _, s := range t.Suspects {
		if _, hasRow := unclaimed[s.Culprit]; !hasRow {
			return fmt.Errorf("%s has no row", s.Culprit)
		}
		unclaimed[s.Culprit] -= shareOf(s)
	}
	for culprit, share := range unclaimed {
		if max(share, -share) > tolerance {
			return fmt.Errorf("the rows and the suspects of %s differ by a share of %.2f", culprit, share)
		}
	}
	if len(t.Suspects) == 0 {
		return nil
	}

	first := t.Suspects[0]
	if !strings.HasPrefix(t.Text, first.Culprit) {
		return fmt.Errorf("the first suspect is %s", first.Culprit)
	}
	for _, r := range t.Table {
		if r.State != run.Unexplained && r.Share > shareOf(first)+tolerance {
			return fmt.Errorf("the row %s on %s is larger than the first suspect", r.State, r.Node)
		}
	}
	return nil
}

func shareOf(s run.Suspect) float64 {
	if s.Share == nil {
		return 0
	}
	return *s.Share
}
