package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"brownout/internal/analysis/trace"
	"brownout/internal/report/otlp"
	"brownout/internal/run"
	"brownout/internal/runner"
)

type traceOptions struct {
	output  string
	to      string
	median  bool
	pick    trace.Pick
	live    string
	cluster string
}

func traceCommand() *cobra.Command {
	opt := traceOptions{pick: trace.Pick{Op: -1}}
	cmd := &cobra.Command{
		Use:   "trace [RUN]",
		Short: "Show the path of a request through Raft, stage by stage, and where time was spent",
		Long: `Show the path of requests of a recorded run through Raft, stage by stage.

Without flags, trace prints how long typical operations spent in each stage, for
each phase of the run, and then the stages of one operation of median length. The
stages follow each other without gaps, from the time when an operation was due
until its client had the answer, so they add up to the response time.

--live sends one command to a cluster that "brownout up" started, and shows the
stages of that command.

-o perfetto prints the trace for ui.perfetto.dev, -o otlp for OpenTelemetry.
--to URL sends the trace to an OpenTelemetry collector, as in http://localhost:4318.`,
		Example: `  brownout trace --slowest 3 --during disk.delay
  brownout trace --live "SET key1 value1"`,
		Args: usageArgs(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("live") {
				if len(args) > 0 || opt.median || opt.pick != (trace.Pick{Op: -1}) {
					return &usageError{errors.New("--live traces one new command: remove RUN and the flags that choose operations")}
				}
				return traceLive(cmd.Context(), opt.cluster, opt.live, opt)
			}
			word := "latest"
			if len(args) > 0 {
				word = args[0]
			}
			return traceRun(cmd.Context(), word, opt)
		},
	}
	f := cmd.Flags()
	clusterFlag(cmd, &opt.cluster)
	f.StringVar(&opt.live, "live", "", `send this command to a running cluster and trace it: "SET key1 value1" (root)`)
	f.StringVarP(&opt.output, "output", "o", "text", "text, json, perfetto or otlp")
	f.StringVar(&opt.to, "to", "", "URL of an OpenTelemetry collector (OTLP/HTTP) to send the trace to")
	f.Int64Var(&opt.pick.Op, "op", -1, "the operation with this number")
	f.IntVar(&opt.pick.Slowest, "slowest", 0, "this many of the slowest operations")
	f.BoolVar(&opt.median, "median", false, "the operation with the median response time")
	f.StringVar(&opt.pick.Kind, "kind", "", "only operations of this kind: put, get, cas, append, delete")
	f.StringVar(&opt.pick.Phase, "during", "", "only operations that were due in this phase or during this fault: baseline, f1, disk.delay")
	return cmd
}

// format is how text and JSON are printed; the other formats are JSON.
func (opt traceOptions) format() (*output, error) {
	if opt.output == "perfetto" || opt.output == "otlp" {
		return newOutput("json")
	}
	return newOutput(opt.output)
}

func traceRun(ctx context.Context, word string, opt traceOptions) error {
	o, err := opt.format()
	if err != nil {
		return err
	}
	dir, err := run.Find(run.StoreDir, word)
	if err != nil {
		return &usageError{err}
	}
	overview := opt.pick == trace.Pick{Op: -1} && !opt.median && opt.to == ""
	record, done, err := runner.Record(dir)
	if err != nil {
		return &usageError{fmt.Errorf("%s: %w", dir, err)}
	}
	defer done()
	notes, err := trace.Read(record, opt.pick, overview)
	if errors.Is(err, trace.ErrNoNotes) {
		return &usageError{fmt.Errorf("%s: %w", dir, err)}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	stories := notes.Select(opt.pick)
	if len(stories) == 0 {
		return &usageError{fmt.Errorf("%s: the nodes recorded none of the operations that you asked for", dir)}
	}
	switch {
	case overview && opt.output == "json":
		return o.print(struct {
			Summary []trace.Summary `json:"summary"`
			Median  *trace.Story    `json:"median"`
		}{notes.Summarize(), stories[0]})
	case overview && !o.json:
		if err := trace.SummaryText(o.out, notes.Summarize()); err != nil {
			return err
		}
	}
	return opt.print(ctx, o, dir, notes, stories)
}

// print tells stories in the format that was asked for.
func (opt traceOptions) print(ctx context.Context, o *output, dir string, notes *trace.Notes, stories []*trace.Story) error {
	if opt.to != "" || opt.output == "otlp" {
		zero, rough := notes.Zero()
		if rough {
			fmt.Fprintln(o.talk, "this run was made by an older version, which did not record the exact time of its start: spans may be some tenths of a second early")
		}
		parts := func(yield func(trace.OTLP) bool) {
			for part := range slices.Chunk(stories, otlp.Batch) {
				if !yield(trace.NewOTLP(filepath.Base(dir), zero, part)) {
					return
				}
			}
		}
		if opt.to == "" {
			return otlp.Write(o.out, parts)
		}
		return otlp.Send(ctx, o.talk, opt.to, parts)
	}
	switch {
	case opt.output == "perfetto":
		return o.print(trace.NewPerfetto(stories))
	case o.json:
		return o.print(stories)
	}
	for i, s := range stories {
		if i > 0 {
			fmt.Fprintln(o.out)
		}
		if err := notes.Text(o.out, s); err != nil {
			return err
		}
	}
	if n := notes.Lost(); n > 0 {
		fmt.Fprintf(o.talk, "\n%d stage records were lost: there were more than could be stored\n", n)
	}
	return nil
}
