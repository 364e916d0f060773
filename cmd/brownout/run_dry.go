package main

import (
	_ "embed"
	"fmt"
	"os"

	"brownout/internal/plan"
)

// dryRun prints plans: as text on a terminal or if the format was set to text, otherwise as JSON.
func dryRun(o *output, all []loaded, formatSet bool) error {
	for i, l := range all {
		if o.json || !formatSet && !isTerminal(os.Stdout) {
			if _, err := o.out.Write(plan.Encode(l.plan)); err != nil {
				return err
			}
			continue
		}
		if i > 0 {
			fmt.Fprintln(o.out)
		}
		if err := o.term.Plan(o.out, l.plan, nil); err != nil {
			return err
		}
	}
	return nil
}
