package execute

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/target"
)

// printPlans prints the execution plan of each scenario, for --dry-run. It prints JSON if the user requested JSON, or
// if the user set no format and stdout is not a terminal. Otherwise it prints text.
func printPlans(o *console.Output, all []LoadedScenario, formatSet bool) error {
	if !formatSet && !console.IsTerminal(os.Stdout) {
		fmt.Fprintln(o.WrappedErrOut(), "brownout: printing the plan as JSON; for a summary, add -o text")
	}
	for i, l := range all {
		encoded := plan.Encode(l.Plan)
		masked := secret.MaskJSON(encoded)
		if o.JSON || (!formatSet && !console.IsTerminal(os.Stdout)) {
			if _, err := o.Out.Write(masked); err != nil {
				return err
			}
			continue
		}
		if !bytes.Equal(masked, encoded) {
			l.Plan = new(plan.Plan)
			if err := json.Unmarshal(masked, l.Plan); err != nil {
				return err
			}
		}
		if i > 0 {
			fmt.Fprintln(o.Out)
		}
		var commands []text.NodeCommand
		for _, n := range target.PreviewCommands(l.Plan.Target, filepath.Dir(l.Plan.File)) {
			commands = append(commands, text.NodeCommand{Node: n.Node, Argv: n.Argv, Init: n.Init})
		}
		if err := o.Term.PrintPlan(o.Out, l.Plan, commands); err != nil {
			return err
		}
		if err := target.CheckInstalled(l.Plan.Target.Kind); err != nil {
			fmt.Fprintln(o.WrappedErrOut(), "brownout: warning:", err)
		}
	}
	return nil
}
