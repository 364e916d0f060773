package host

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/escape"
	"brownout/internal/report/text"
	"brownout/internal/run"
)

func NewLsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ls",
		Short: "List running clusters and the runs in ./runs, newest last",
		Args:  usage.WithHint(cobra.NoArgs),
	}
	return console.WithOutputFlag(cmd, "", listRuns)
}

// runRow is one line of "brownout ls".
type runRow struct {
	Run      string `json:"run"`
	Scenario string `json:"scenario"`
	// a run.Verdict, "not judged" for a run without a result, or "up" for a running cluster
	Verdict string `json:"verdict"`
	Why     string `json:"why"`
	Dir     string `json:"dir"`

	Notes []string `json:"notes,omitempty"` // warnings, and notes on the store's guarantees
}

func listRuns(ctx context.Context, o *console.Output, _ []string) error {
	ids, err := run.List(run.StoreDir)
	if err != nil {
		return err
	}
	rows := runningClusters(ctx)
	for _, id := range ids {
		row := runRow{Run: id, Verdict: "not judged", Dir: run.ResolveDir(run.StoreDir, id)}
		if res, err := run.ReadResult(run.FS(row.Dir)); err == nil {
			row.Scenario = res.Scenario
			row.Verdict = string(res.Verdict)
			row.Why = res.Why
			row.Notes = text.VerdictNotes(res)
		}
		rows = append(rows, row)
	}
	if o.JSON {
		return o.PrintJSON(rows)
	}
	if len(ids) == 0 {
		fmt.Fprintln(o.WrappedErrOut(), "no runs in", run.StoreDir, "yet; create one with: sudo brownout demo")
	}
	for _, r := range rows {
		elsewhere := ""
		if r.Dir != filepath.Join(run.StoreDir, r.Run) && r.Verdict != runningClusterStatus {
			elsewhere = "  (in " + r.Dir + ")"
		}
		why := strings.Join(append([]string{r.Why}, r.Notes...), "; ")
		fmt.Fprintln(o.ListOut(), escape.SingleLine(fmt.Sprintf("%-12s  %s  %s%s", r.Verdict, r.Run, why, elsewhere)))
	}
	return nil
}

// runningClusterStatus is the value in the verdict column for a running cluster.
const runningClusterStatus = "up"
