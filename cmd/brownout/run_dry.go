package main

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/target"
)

// printPlans prints the execution plan of each scenario, for --dry-run. It prints JSON if the user requested JSON, or
// if the user set no format and stdout is not a terminal. Otherwise it prints text.
func printPlans(o *output, all []loadedScenario, formatSet bool) error {
	if !formatSet && !isTerminal(os.Stdout) {
		fmt.Fprintln(o.wrappedErrOut(), "brownout: printing the plan as JSON; for a summary, add -o text")
	}
	for i, l := range all {
		encoded := plan.Encode(l.plan)
		masked := secret.MaskJSON(encoded)
		if o.json || (!formatSet && !isTerminal(os.Stdout)) {
			if _, err := o.out.Write(masked); err != nil {
				return err
			}
			continue
		}
		if !bytes.Equal(masked, encoded) {
			l.plan = new(plan.Plan)
			if err := json.Unmarshal(masked, l.plan); err != nil {
				return err
			}
		}
		if i > 0 {
			fmt.Fprintln(o.out)
		}
		var commands []text.NodeCommand
		for _, n := range target.PreviewCommands(l.plan.Target, filepath.Dir(l.plan.File)) {
			commands = append(commands, text.NodeCommand{Node: n.Node, Argv: n.Argv, Init: n.Init})
		}
		if err := o.term.PrintPlan(o.out, l.plan, commands); err != nil {
			return err
		}
		if err := target.CheckInstalled(l.plan.Target.Kind); err != nil {
			fmt.Fprintln(o.wrappedErrOut(), "brownout: warning:", err)
		}
	}
	return nil
}
