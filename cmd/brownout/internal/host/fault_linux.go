package host

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/campaign/profile"
	"brownout/internal/escape"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/scenarios"
)

func runFaultAdd(ctx context.Context, name, kind string, words []string, wait bool) error {
	if f, isShortName := profile.LookupFault(strings.ToLower(kind)); isShortName {
		err := usage.ErrorWithHint(fmt.Sprintf("unknown fault %q; did you mean %s?", kind, f.Kind),
			usage.SuggestedCommand("help", f.Kind))
		livecluster.ReportRefusal(ctx, err)
		return err
	}

	r, err := livecluster.ConnectForFaults(ctx, name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	var p plan.Plan
	if err := run.ReadJSON(run.FS(info.Dir), run.PlanFile, &p); err != nil {
		return err
	}
	f, entry, err := scenarios.Entries{}.ParseArgs(kind, words, &p)
	if err != nil {
		livecluster.ReportRefusal(ctx, err)
		return &console.UsageError{Err: err}
	}
	id, err := r.AddEntry(ctx, f, entry)
	if err != nil {
		return err
	}
	fmt.Fprintln(console.Stdout, id)
	if !wait {
		return nil
	}

	err = r.Wait(ctx, id)
	if _, ok := errors.AsType[livecluster.UnverifiedError](err); ok {
		fmt.Fprintln(console.Stderr, "brownout:", escape.SingleLine(err.Error()))
		return &console.SilentError{Code: run.Inconclusive.ExitCode()}
	}
	return err
}

func runFaultList(ctx context.Context, name, format string) error {
	o, err := console.NewOutput(format)
	if err != nil {
		return err
	}
	r, err := livecluster.ConnectForFaults(ctx, name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	list, err := r.Faults(ctx)
	if err != nil {
		return err
	}
	if o.JSON {
		return o.PrintJSON(list)
	}
	printActiveFaults(o.ListOut(), list)
	return nil
}

func printActiveFaults(w io.Writer, list []livecluster.FaultState) {
	label := func(f livecluster.FaultState) string { return strings.TrimSpace(f.ID + " " + f.Name) }
	width := 4
	for _, f := range list {
		width = max(width, len(label(f)))
	}

	for _, f := range list {
		effect := text.EffectLabel(run.Bit(f.Bit))
		if f.Why != "" {
			effect += ": " + escape.SingleLine(f.Why)
		}
		fmt.Fprintf(w, "%-*s %-14s %-24s by %-9s %s  %s\n", width, label(f), f.Kind,
			strings.Join(f.Nodes, " "), f.Provider, text.FormatRequested(f.Kind, f.Requested), effect)
	}
}

func runFaultRemove(ctx context.Context, name, id string) error {
	r, err := livecluster.ConnectForFaults(ctx, name)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	return r.Remove(ctx, id)
}
