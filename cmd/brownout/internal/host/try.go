package host

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/escape/secret"
	"brownout/internal/livecluster"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

func NewTryCommand() *cobra.Command {
	var opt UpOptions
	cmd := &cobra.Command{
		Use:   "try FILE|NAME",
		Short: "Start a scenario's cluster once and show each step (root)",
		Long: `Start the cluster of a scenario, show each node's commands and each new answer
to the ready and leader probes, send each operation of the workload (or run
workload.command for 2 s), take a run's own steps up to its load, and stop. No
fault is injected, and the file needs no timeline. Use it to get a new target to
work: if it passes, a run can start.

A terminal shows each step as it happens. In a file or a pipe, the result comes
first, and the steps follow it.

Exit code 0: everything worked. 4: a node, a step or the client failed, or the
replicas formed no cluster.`,
		Example: `  sudo brownout try scenario.yaml
  sudo brownout try scenario.yaml --set target.start_timeout=5s
  sudo brownout try scenario.yaml --out logs     # keep the nodes' logs and data`,
		Args: usage.WithHint(cobra.ExactArgs(1)),
	}
	execute.AddScenarioFlags(cmd, &opt.RunOptions, execute.FlagHelp{
		"out":  "directory in which to keep logs and data (default: they are deleted)",
		"keep": "keep logs and data in runs/ID, unless --out names a directory",
	})
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := console.NewOutput(opt.Output)
		if err != nil {
			return err
		}
		return runTry(cmd.Context(), o, args[0], opt)
	}
	return cmd
}

// maxRawLines is the maximum number of lines of raw output that printStep prints.
const maxRawLines = 8

// printStep prints one step of "brownout try": the command or request, its raw output, and brownout's interpretation of
// that output. Only the interpretation is wrapped to width.
func printStep(w io.Writer, s livecluster.Step, width int) {
	var lines []string
	if asked := s.Request + text.QuoteCommand(s.Argv...); asked != "" {
		lines = strings.Split(strings.TrimSpace(asked), "\n")
	}
	if raw := strings.TrimRight(s.RawOutput, "\r\n"); raw != "" {
		all := strings.Split(strings.ReplaceAll(raw, "\r\n", "\n"), "\n")
		for _, line := range all[:min(len(all), maxRawLines)] {
			lines = append(lines, "| "+secret.MaskAndTruncate(line, 300))
		}
		if len(all) > maxRawLines {
			lines = append(lines, fmt.Sprintf("| ... (%d more lines; -o json has all)", len(all)-maxRawLines))
		}
	}
	result := s.Interpretation
	if s.Error != "" {
		result = s.ErrorSummary
	}
	if result != "" && len(lines) > 0 {
		result = "→ " + result
	}
	head := fmt.Sprintf("%6.2fs  %-8s %-8s ", s.At.Seconds(), cmp.Or(s.Node, "-"), s.Kind)
	if result != "" {
		lines = append(lines, strings.Split(console.WrapRows(result, max(width-len(head), 0)), "\n")...)
	}
	fmt.Fprintln(w, head+strings.Join(lines, "\n"+strings.Repeat(" ", len(head))))
}

// printTryResult prints whether "brownout try" succeeded. After a failure it prints the error, a remedy, and the node
// logs that the error does not already quote. It then prints steps, if there are any, and repeats the verdict.
func printTryResult(w io.Writer, t livecluster.TryResult, steps []livecluster.Step, width int) {
	const success = "ok: the cluster started and was stopped again"
	closingLine := success
	if t.OK {
		fmt.Fprintln(w, success)
	} else {
		closingLine = fmt.Sprintf("failed  (exit %d)", run.Inconclusive.ExitCode())
		fmt.Fprintln(w, console.WrapMessage("failed: "+console.QuoteLog(t.Error), width))
	}
	for _, warning := range t.Warnings {
		fmt.Fprintln(w, console.WrapMessage("warning: "+warning, width))
	}
	if t.Remedy != "" {
		fmt.Fprintln(w, console.WrapMessage("remedy: "+t.Remedy, width))
	}
	for _, node := range slices.Sorted(maps.Keys(t.Logs)) {
		if !strings.Contains(t.Error, t.Logs[node]) {
			fmt.Fprintln(w, console.QuoteLog("the end of "+node+"'s log:\n"+t.Logs[node]))
		}
	}
	if len(steps) == 0 {
		return
	}
	fmt.Fprintln(w)
	for _, s := range steps {
		printStep(w, s, width)
	}
	fmt.Fprintf(w, "\n%s\n", closingLine)
}
