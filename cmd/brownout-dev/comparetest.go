package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"brownout/internal/campaign/compare"
	"brownout/internal/campaign/pairs"
	"brownout/internal/runner"
	"brownout/internal/stats"
	"brownout/scenarios"
)

type comparetestOptions struct {
	pairs.Options
	wantedPairs int
	logFile     string
}

// newComparetestCommand returns the command behind "make comparetest", which measures how often "brownout compare"
// gives the right answer.
func newComparetestCommand() *cobra.Command {
	var opt comparetestOptions
	cmd := &cobra.Command{
		Use: "comparetest [SCENARIO]", Short: "Run many pairs and measure the error rate of comparisons (root)",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.Version = version
			return opt.run(cmd.Context(), append(args, scenarios.Steady)[0])
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&opt.Set, "set", nil, "override for both targets: PATH=VALUE")
	f.StringArrayVar(&opt.A, "a", nil, "override for target a")
	f.StringArrayVar(&opt.B, "b", nil, "override for target b")
	f.StringArrayVar(&opt.Gates, "gate", nil, "as for brownout compare")
	f.IntVar(&opt.Pairs, "pairs", 0, "maximum pairs in a comparison (default: 4, 8 and 16)")
	f.StringVar(&opt.Margin, "within", "10%", "as for brownout compare")
	f.StringVar(&opt.Risk, "risk", "0.2%", "as for brownout compare")
	f.DurationVar(&opt.Slice, "slice", 500*time.Millisecond, "as for brownout compare")
	f.IntVar(&opt.wantedPairs, "times", 0, "number of pairs that the log should hold; missing ones are run")
	f.StringVar(&opt.logFile, "log", "out/comparetest.jsonl",
		"file that keeps the pairs' metrics; their runs are deleted")
	return cmd
}

func (opt comparetestOptions) run(ctx context.Context, scenario string) error {
	logged, err := opt.recordPairs(ctx, stderr, scenario)
	if len(logged) > 1 {
		e, experimentErr := opt.NewExperiment(scenario)
		if experimentErr != nil {
			return experimentErr
		}
		e.Pairs = logged
		e.End()
		fmt.Fprintf(stdout, "all %d pairs\n", len(logged))
		for _, a := range e.Results {
			fmt.Fprintf(stdout, "  %s: %s\n", a.MetricName, a.Text(e.Margin))
		}
	}
	sizes := []int{4, 8, 16}
	if opt.Pairs > 0 {
		sizes = []int{opt.Pairs}
	}
	for _, size := range sizes {
		opt.Pairs = size
		err = errors.Join(err, opt.printAnswerRates(stdout, scenario, logged))
	}
	return err
}

// recordPairs runs the scenario on both configurations until the log file holds opt.wantedPairs pairs of runs, and
// returns all pairs in the log.
func (opt comparetestOptions) recordPairs(ctx context.Context, progress io.Writer, scenario string) (logged []compare.Pair,
	err error,
) {
	if err := os.MkdirAll(filepath.Dir(opt.logFile), 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(opt.logFile, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	for dec := json.NewDecoder(log); ; {
		var p compare.Pair
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", opt.logFile, err)
		}
		logged = append(logged, p)
	}
	if len(logged) >= opt.wantedPairs {
		return logged, nil
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return logged, err
	}
	dir, err := os.MkdirTemp("", "brownout-compare-")
	if err != nil {
		return logged, err
	}
	defer os.RemoveAll(dir)
	for len(logged) < opt.wantedPairs {
		e, err := opt.NewExperiment(scenario)
		if err != nil {
			return logged, err
		}
		e.Pairs = logged
		p, err := opt.Run(ctx, progress, e, scenario, dir)
		if err != nil {
			return logged, err
		}
		for _, arm := range []compare.TargetRun{p.A, p.B} {
			if err := os.RemoveAll(filepath.Join(dir, arm.Dir)); err != nil {
				return logged, err
			}
		}
		logged, e.Pairs = append(logged, p), append(logged, p)
		fmt.Fprintf(progress, "%d of %d: %s\n", len(logged), opt.wantedPairs, e.LatestPairSummary())
		if err := json.NewEncoder(log).Encode(p); err != nil {
			return logged, err
		}
	}
	return logged, nil
}

// printAnswerRates splits the logged pairs of runs into consecutive comparisons that share no pair. It prints how often
// the comparisons reached each conclusion, such as "no difference".
func (opt comparetestOptions) printAnswerRates(w io.Writer, scenario string, logged []compare.Pair) error {
	var all [][]compare.MetricResult
	used := 0
	for left := logged; ; {
		e, err := opt.NewExperiment(scenario)
		if err != nil {
			return err
		}
		done := false
		for !done && len(left) > 0 {
			e.Pairs = append(e.Pairs, left[0])
			left = left[1:]
			done = e.AnalyzeIfDue()
		}
		if !done {
			break
		}
		all = append(all, e.Results)
		used += len(e.Pairs)
	}
	if len(all) == 0 {
		return nil
	}
	fmt.Fprintf(w, "%d comparisons of %d pairs at most, %.1f on average\n",
		len(all), opt.Pairs, float64(used)/float64(len(all)))
	for i, q := range all[0] {
		fmt.Fprintf(w, "  %s:", q.MetricName)
		for _, f := range []compare.Finding{
			compare.Increased, compare.Decreased, compare.Equivalent, compare.Inconclusive, compare.GatePassed,
			compare.GateFailed,
		} {
			var n stats.Ratio
			for _, answers := range all {
				n.Add(answers[i].Finding == f)
			}
			if n.Hits > 0 {
				fmt.Fprintf(w, "  %s %s", f, n)
			}
		}
		fmt.Fprintln(w)
	}
	var found stats.Ratio
	for _, answers := range all {
		found.Add(slices.ContainsFunc(answers, func(a compare.MetricResult) bool {
			return slices.Contains([]compare.Finding{compare.Increased, compare.Decreased, compare.GateFailed},
				a.Finding)
		}))
	}
	_, err := fmt.Fprintf(w, "  a difference was found in %s\n", found)
	return err
}
