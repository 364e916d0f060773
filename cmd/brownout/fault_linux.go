package main

import (
	"context"
	"fmt"
	"strings"

	"brownout/internal/escape"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/run"
	"brownout/scenarios"
)

func runFaultAdd(ctx context.Context, name, kind string, words []string) error {
	r, err := livecluster.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	var p plan.Plan
	if err := run.ReadJSON(run.FS(info.Dir), run.PlanFile, &p); err != nil {
		return err
	}
	f, err := scenarios.ParseFaultFor(kind, words, p.Target)
	if err != nil {
		return &usageError{err}
	}
	id, err := r.Add(ctx, f)
	if err != nil {
		return err
	}
	fmt.Fprintln(stdout, id)
	return nil
}

func runFaultList(ctx context.Context, name, format string) error {
	o, err := newOutput(format)
	if err != nil {
		return err
	}
	r, err := livecluster.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	list, err := r.Faults(ctx)
	if err != nil {
		return err
	}
	if o.json {
		return o.printJSON(list)
	}
	for _, f := range list {
		effect := text.EffectLabel(run.Bit(f.Bit))
		if f.Why != "" {
			effect += ": " + escape.SingleLine(f.Why)
		}
		fmt.Fprintf(o.listOut(), "%-4s %-14s %-24s by %-9s %s  %s\n", strings.TrimSpace(f.ID+" "+f.Name), f.Kind,
			strings.Join(f.Nodes, " "), f.Provider, text.FormatRequested(f.Kind, f.Requested), effect)
	}
	return nil
}

func runFaultRemove(ctx context.Context, name, id string) error {
	r, err := livecluster.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Remove(ctx, id)
}
