package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/cmd/brownout/internal/host"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/analysis/trace"
	"brownout/internal/plan"
	"brownout/internal/report/otlp"
	"brownout/internal/run"
	"brownout/internal/runner"
)

type traceOptions struct {
	output       string
	collectorURL string
	median       bool
	selection    trace.Selector
	liveCommand  string
	cluster      string
}

func NewTraceCommand() *cobra.Command {
	opt := traceOptions{selection: trace.Selector{Op: -1}}
	cmd := &cobra.Command{
		Use:   "trace [RUN]",
		Short: "Break down kvserver's request latency by Raft stage",
		Long: `Break down the latency of a run's requests by Raft stage.

Without flags, trace prints the stages that grew over the baseline, the typical
time in each stage for each phase, and the stages of a typical operation from
the phase that slowed down most. Stages have no gaps, from the time an operation
was due until its response, so they add up to its latency.

--live sends one command to a cluster that "brownout up" started, and traces it.

-o perfetto prints the trace for ui.perfetto.dev, -o otlp for OpenTelemetry.
--to URL sends the trace to an OpenTelemetry collector: http://localhost:4318.`,
		Example: `  brownout trace --slowest 3 --during disk.delay
  sudo brownout trace --live "SET key1 value1"`,
		Args: usage.WithHint(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("live") {
				if len(args) > 0 || opt.median || opt.selection != (trace.Selector{Op: -1}) {
					return &console.UsageError{Err: errors.New(
						"--live traces one new command: remove RUN and the flags that select operations")}
				}
				return traceLive(cmd.Context(), opt.cluster, opt.liveCommand, opt)
			}
			return traceRun(cmd.Context(), append(args, "latest")[0], opt)
		},
	}
	f := cmd.Flags()
	host.AddClusterFlag(cmd, &opt.cluster)
	f.StringVar(&opt.liveCommand, "live", "",
		`command to send to a running cluster and trace: "SET key1 value1" (root)`)
	f.StringVarP(&opt.output, "output", "o", "text", "output format: text, json, perfetto or otlp")
	f.StringVar(&opt.collectorURL, "to", "", "URL of an OpenTelemetry collector (OTLP/HTTP) to send the trace to")
	f.Int64Var(&opt.selection.Op, "op", -1, "id of the operation to trace")
	f.IntVar(&opt.selection.Slowest, "slowest", 0, "number of slowest operations to trace")
	f.BoolVar(&opt.median, "median", false, "trace the operation with the median latency")
	f.StringVar(&opt.selection.Kind, "kind", "", "operation kind to select: put, get, cas, append or delete")
	f.StringVar(&opt.selection.Phase, "during", "",
		"phase, or a fault's name, id or kind, to select operations from: baseline, f1, disk.delay")
	return cmd
}

// newOutput returns the output for the --output flag. The formats perfetto and otlp are printed as JSON.
func (opt traceOptions) newOutput() (*console.Output, error) {
	if opt.output == "perfetto" || opt.output == "otlp" {
		return console.NewOutput("json")
	}
	return console.NewOutput(opt.output)
}

func traceRun(ctx context.Context, runRef string, opt traceOptions) error {
	o, err := opt.newOutput()
	if err != nil {
		return err
	}
	dir, err := execute.FindRun(runRef)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	overview := opt.selection == trace.Selector{Op: -1} && !opt.median && opt.collectorURL == ""
	record, done, err := runner.OpenRunFiles(dir)
	if err != nil {
		return &console.UsageError{Err: fmt.Errorf("%s: %w", dir, err)}
	}
	defer done()
	// Package trace knows faults only by id and kind. Those work even if the plan cannot be read.
	during := opt.selection.Phase
	p := new(plan.Plan)
	if run.ReadJSON(record, run.PlanFile, p) == nil {
		opt.selection.Phase = p.FaultID(during)
	}
	notes, err := trace.Read(record, opt.selection, overview)
	if errors.Is(err, trace.ErrNoRecords) {
		return &console.UsageError{Err: fmt.Errorf("%s: %w", dir, err)}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	if during != "" && !notes.HasPeriod(opt.selection.Phase) {
		return &console.UsageError{Err: fmt.Errorf("--during %s: the run had no such phase or fault; want one of %s",
			during, strings.Join(periodNames(notes.Events, p), ", "))}
	}

	traces := notes.Select(opt.selection)
	if len(traces) == 0 {
		return &console.UsageError{Err: fmt.Errorf("%s: the nodes recorded no trace of the selected operations", dir)}
	}
	switch {
	case overview && opt.output == "json":
		return o.PrintJSON(struct {
			Summary []trace.Summary     `json:"summary"`
			Median  *trace.RequestTrace `json:"median"`
		}{notes.Summarize(), traces[0]})
	case overview && !o.JSON:
		summaries := notes.Summarize()
		if err := trace.WriteSummaryText(o.WrappedOut(), summaries); err != nil {
			return err
		}
		traces[0] = cmp.Or(trace.TypicalRequest(summaries), traces[0])
	}
	return opt.printTraces(ctx, o, dir, notes, traces)
}

// periodNames returns the phases that a run began, and the name or else the id of each fault that it injected.
func periodNames(events []run.Event, p *plan.Plan) (names []string) {
	faultNames := map[string]string{}
	for _, f := range p.Faults {
		faultNames[f.ID] = f.Name
	}

	for _, e := range events {
		name := ""
		switch e.Type {
		case run.PhaseStarted:
			name = e.Phase
		case run.FaultFired:
			name = cmp.Or(faultNames[e.Fault], plan.EntryID(e.Fault))
		}
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// printTraces prints or sends the traces of operations in the requested format.
func (opt traceOptions) printTraces(
	ctx context.Context, o *console.Output, dir string, notes *trace.Records, traces []*trace.RequestTrace,
) error {
	if opt.collectorURL != "" || opt.output == "otlp" {
		zero, rough := notes.Zero()
		if rough {
			fmt.Fprintln(o.WrappedErrOut(),
				"this run has no exact start time (older version): spans may be a few 100 ms early")
		}
		parts := func(yield func(trace.OTLP) bool) {
			for part := range slices.Chunk(traces, otlp.TracesPerBatch) {
				if !yield(trace.NewOTLP(filepath.Base(dir), zero, part)) {
					return
				}
			}
		}
		if opt.collectorURL == "" {
			return otlp.Write(o.Out, parts)
		}
		return otlp.Send(ctx, o.ErrOut, opt.collectorURL, parts)
	}
	switch {
	case opt.output == "perfetto":
		return o.PrintJSON(trace.NewPerfetto(traces))
	case o.JSON:
		return o.PrintJSON(traces)
	}
	for i, s := range traces {
		if i > 0 {
			fmt.Fprintln(o.Out)
		}
		if err := notes.Text(o.WrappedOut(), s); err != nil {
			return err
		}
	}
	if n := notes.Lost(); n > 0 {
		fmt.Fprintf(o.WrappedErrOut(), "\n%d stage records were lost: the trace buffer overflowed\n", n)
	}
	return nil
}
