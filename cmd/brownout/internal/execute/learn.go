package execute

import (
	"cmp"
	"context"
	_ "embed"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/suite"
	"brownout/internal/nearest"
	"brownout/internal/report/lessons"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/workload"
)

func NewLearnCommand() *cobra.Command {
	var opt RunOptions
	cmd := &cobra.Command{
		Use:   "learn [CULPRIT]",
		Short: "Run a lesson on one cause of slowness and its fix (root)",
		Long: `List the lessons, or run one. A lesson starts a three-node store, injects a
fault, explains its effect, applies a fix under load and shows the diagnosis.

Each lesson is also a scenario: "brownout run lesson-disk-leader" runs the disk
lesson as a test.`,
		Example: `  brownout learn
  sudo brownout learn disk
  sudo brownout learn disk-follower`,
		Args:      usage.WithHint(cobra.MaximumNArgs(1)),
		ValidArgs: lessonNames(),
	}
	AddScenarioFlags(cmd, &opt, FlagHelp{
		"output": "output format: text or json (the list, or the run's result)",
	})
	console.AddDetailsFlag(cmd, &opt.Details)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		o, err := console.NewOutput(opt.Output)
		if err != nil {
			return err
		}
		if len(args) == 0 {
			if err := RefuseFlags(cmd, "needs a lesson", "seed", "keep", "no-stacks", "dry-run"); err != nil {
				return err
			}
			return listLessons(o)
		}

		l, p, ok := lessons.Get(args[0])
		if !ok {
			hint := cmp.Or(nearest.Hint(args[0], lessonNames()), "brownout learn lists them")
			return &console.UsageError{Err: fmt.Errorf("no lesson %q: %s", args[0], hint)}
		}
		return runLesson(cmd.Context(), o, l, p, opt)
	}
	return cmd
}

// lessonNames returns the names by which "brownout learn" selects one of its guided examples.
func lessonNames() []string {
	all := lessons.Names()
	for _, l := range lessons.All {
		all = append(all, l.Culprit)
	}
	return all
}

func listLessons(o *console.Output) error {
	if o.JSON {
		return o.PrintJSON(lessons.All)
	}
	for _, l := range lessons.All {
		var names []string
		for _, p := range l.Demos {
			names = append(names, p.Name)
		}
		fmt.Fprintf(o.ListOut(), "%-14s  %s: %s\n", l.Culprit, l.Title, strings.Join(names, ", "))
	}
	fmt.Fprintln(o.WrappedErrOut(), "\nRun one    sudo brownout learn disk       (20 s)")
	return nil
}

// runLesson runs one guided example of "brownout learn", and explains each phase as it happens.
func runLesson(ctx context.Context, o *console.Output, l lessons.Lesson, p lessons.Demo, opt RunOptions) error {
	o.Term.Details = opt.Details
	opt.onViolation = "stop"
	loaded, err := LoadScenario(lessons.ScenarioPrefix+p.Name, opt, 0)
	if err != nil {
		return err
	}
	if opt.DryRun {
		return printPlans(o, []LoadedScenario{loaded}, opt.outputSet)
	}

	console.SurviveClosedPipes() // a closed pipe must not kill the run
	w := o.Out
	if o.JSON {
		w = o.ErrOut
	}
	narrator := lessons.StartNarration(w, l, p)
	id := runner.NewID(loaded.Plan.Scenario)
	dir := suite.RunDir(opt.OutDir, id)
	r := newRunnerOptions(o, loaded, dir, id, "")
	r.Event, r.Status = narrator.Event, func(now workload.Progress) { narrator.RecordLatency(now.P50) }
	r.OnResult = func(res run.Result) error {
		narrator.End(res)
		if !o.JSON && !opt.Details {
			return nil
		}
		fmt.Fprintln(w)
		return console.IgnoreClosedPipe(o.PrintResult(res, dir))
	}
	outcome := runner.Run(ctx, r)
	if outcome.Err != nil {
		return outcome.Err
	}
	next := "latest"
	if opt.OutDir != "" {
		next = dir
	}
	fmt.Fprintf(w, "\nSee more   %-32s  evidence, and causes ruled out\n", "brownout diagnose "+next)
	fmt.Fprintf(w, "           %-32s  latency breakdown of a request\n", "brownout trace "+next)
	fmt.Fprintf(w, "           %-32s  the other lessons\n", "brownout learn")
	if outcome.ExitCode != 0 {
		return &console.SilentError{Code: outcome.ExitCode}
	}
	return nil
}
