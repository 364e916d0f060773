package main

import (
	_ "embed"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
)

// exitCodesHelp ends the top-level help and manual page.
const exitCodesHelp = `Exit codes:
  0    pass          every fault was verified and every expectation was met
  1    fail          an expectation was missed, or the store failed
  2    usage error   a mistake in the command line or in a file
  3    violation     of consistency or durability
  4    inconclusive  the run proves nothing, e.g. a fault had no effect
  5    unsupported   this host cannot run it; see brownout doctor
  130  interrupted

First steps:
  sudo brownout demo                  run a guided example
  brownout init                       write scenario.yaml
  sudo brownout run scenario.yaml     run it`

// addCommands adds all commands to root, grouped by purpose, and sets the layout of the help.
func addCommands(root *cobra.Command) {
	add := func(title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
		for _, cmd := range commands {
			cmd.GroupID = title
			root.AddCommand(cmd)
		}
	}
	add("Run scenarios", demoCommand(), initCommand(), tryCommand(), runCommand(), testCommand(),
		listCommand(), learnCommand())
	add("Inspect results", lsCommand(), showCommand(), reportCommand(), serveCommand(), checkCommand(),
		diagnoseCommand(), traceCommand(), exportCommand())
	add("Experiment", compareCommand(), whatifCommand(), sweepCommand(), mergeCommand(), huntCommand(),
		crashtestCommand())
	add("Long-running cluster", upCommand(), faultCommand(), enterCommand(), probeCommand(), pcapCommand(),
		downCommand())
	add("Host", doctorCommand(), calibrateCommand(), targetCommand(), cleanCommand())
	root.AddCommand(schemaCommand(), manCommand(), versionCommand())

	width := terminalWidth(os.Stdout) // 0 in a pipe, which disables wrapping
	usage := strings.ReplaceAll(root.UsageTemplate(), ".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", width))
	root.SetUsageTemplate(usage + "{{if not .HasParent}}\n" + exitCodesHelp + "\n{{end}}")
}
