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

	"github.com/spf13/cobra"

	"brownout/internal/campaign/compare"
	"brownout/internal/dev/blindtest"
	"brownout/internal/runner"
	"brownout/scenarios"
)

type trialOptions struct {
	compareOptions
	times int
	log   string
}

// compareTrialsCommand is what make comparetest calls: it says how often compare is right.
func compareTrialsCommand() *cobra.Command {
	var opt trialOptions
	cmd := &cobra.Command{
		Use: "_comparetest [SCENARIO]", Short: "Make many pairs of runs, and count what comparisons of them find (root)", Hidden: true, Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			opt.given(cmd)
			o, err := newOutput("text")
			if err != nil {
				return err
			}
			return opt.run(cmd.Context(), o, append(args, scenarios.Steady)[0])
		},
	}
	compareFlags(cmd, &opt.compareOptions)
	f := cmd.Flags()
	f.IntVar(&opt.times, "times", 0, "how many pairs there are to be in the log: those that are missing are made")
	f.StringVar(&opt.log, "log", "out/comparetest.jsonl", "where the pairs' figures are kept; their runs are not")
	return cmd
}

func (opt trialOptions) run(ctx context.Context, o *output, scenario string) error {
	pairs, err := opt.record(ctx, o.talk, scenario)
	if len(pairs) > 1 {
		e, wrong := opt.experiment(scenario)
		if wrong != nil {
			return wrong
		}
		e.Pairs = pairs
		e.End()
		fmt.Fprintf(o.out, "all %d pairs\n", len(pairs))
		for _, a := range e.Answers {
			fmt.Fprintf(o.out, "  %s: %s\n", a.Question, a.Text())
		}
	}
	sizes := []int{4, 8, 16}
	if opt.pairs > 0 {
		sizes = []int{opt.pairs}
	}
	for _, size := range sizes {
		opt.pairs = size
		err = errors.Join(err, opt.count(o.out, scenario, pairs))
	}
	return err
}

// record makes the pairs that the log lacks, and returns all.
func (opt trialOptions) record(ctx context.Context, talk io.Writer, scenario string) (pairs []compare.Pair, err error) {
	if err := os.MkdirAll(filepath.Dir(opt.log), 0o755); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(opt.log, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	for dec := json.NewDecoder(log); ; {
		var p compare.Pair
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, fmt.Errorf("%s: %w", opt.log, err)
		}
		pairs = append(pairs, p)
	}
	if len(pairs) >= opt.times {
		return pairs, nil
	}
	if err := runner.NeedRoot("comparetest"); err != nil {
		return pairs, err
	}
	folder, err := os.MkdirTemp("", "brownout-compare-")
	if err != nil {
		return pairs, err
	}
	defer os.RemoveAll(folder)
	for len(pairs) < opt.times {
		e, err := opt.experiment(scenario)
		if err != nil {
			return pairs, err
		}
		e.Pairs = pairs
		arms, err := opt.arms(scenario, len(pairs))
		if err != nil {
			return pairs, err
		}
		p, err := opt.pair(ctx, talk, e, arms, folder)
		if err != nil {
			return pairs, err
		}
		for _, arm := range []compare.Arm{p.A, p.B} {
			if err := os.RemoveAll(filepath.Join(folder, arm.Dir)); err != nil {
				return pairs, err
			}
		}
		pairs, e.Pairs = append(pairs, p), append(pairs, p)
		fmt.Fprintf(talk, "%d of %d: %s\n", len(pairs), opt.times, e.Latest())
		if err := json.NewEncoder(log).Encode(p); err != nil {
			return pairs, err
		}
	}
	return pairs, nil
}

// count makes comparisons of pairs, each of the next ones that no other has used, and
// prints how often each answer was given.
func (opt trialOptions) count(w io.Writer, scenario string, pairs []compare.Pair) error {
	var all [][]compare.Answer
	used := 0
	for left := pairs; ; {
		e, err := opt.experiment(scenario)
		if err != nil {
			return err
		}
		done := false
		for !done && len(left) > 0 {
			e.Pairs, left = append(e.Pairs, left[0]), left[1:]
			done = e.Look()
		}
		if !done {
			break
		}
		all = append(all, e.Answers)
		used += len(e.Pairs)
	}
	if len(all) == 0 {
		return nil
	}
	fmt.Fprintf(w, "%d comparisons of %d pairs at most, %.1f on average\n", len(all), opt.pairs, float64(used)/float64(len(all)))
	for i, q := range all[0] {
		fmt.Fprintf(w, "  %s:", q.Question)
		for _, f := range []compare.Finding{compare.More, compare.Less, compare.Same, compare.Unclear, compare.Kept, compare.Broken} {
			var n blindtest.Ratio
			for _, one := range all {
				n.Add(one[i].Finding == f)
			}
			if n.Hits > 0 {
				fmt.Fprintf(w, "  %s %s", f, n)
			}
		}
		fmt.Fprintln(w)
	}
	var found blindtest.Ratio
	for _, one := range all {
		found.Add(slices.ContainsFunc(one, func(a compare.Answer) bool {
			return slices.Contains([]compare.Finding{compare.More, compare.Less, compare.Broken}, a.Finding)
		}))
	}
	_, err := fmt.Fprintf(w, "  a difference was found in %s\n", found)
	return err
}
