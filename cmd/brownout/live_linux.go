package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"brownout/faults"
	"brownout/internal/report/tui"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/stacks"
	"brownout/internal/undo"
	"brownout/scenarios"
)

// self is this binary, to start helpers from.
const self = runner.Self

// foreground reports whether the terminal is ours: the kernel stops a process in the
// background that changes how its terminal works.
func foreground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	return err == nil && group == unix.Getpgrp()
}

func needRoot(what string) error { return runner.NeedRoot(what) }

func up(ctx context.Context, file string, opt upOptions) error {
	o, err := newOutput(opt.output)
	if err != nil {
		return err
	}
	if err := needRoot("up"); err != nil {
		return err
	}
	if file == "" {
		file = "quickstart"
	}
	l, err := load(file, runOptions{set: opt.set, nodes: opt.nodes, nodesSet: opt.nodesSet}, 0)
	if err != nil {
		return err
	}
	id := runner.NewID("up")
	dir := opt.out
	if dir == "" {
		dir = filepath.Join(run.StoreDir, id)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	so := scenarios.StartOptions{Plan: l.plan, Dir: dir, Short: runner.ShortID(id), Exe: self, Wait: opt.wait, Blind: !opt.measure}
	if opt.foreground {
		return notUp(scenarios.ServeForeground(ctx, so, func() { _ = describeUp(ctx, o, so.Short) }), dir)
	}
	if err := scenarios.StartServer(ctx, so); err != nil {
		return notUp(err, dir)
	}
	return describeUp(ctx, o, so.Short)
}

// notUp says why a cluster is not up. Neither the command line nor the host is
// to blame where a node did not start: nothing is known.
func notUp(err error, dir string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, errors.ErrUnsupported) {
		_ = os.RemoveAll(dir) // the error says all that it holds
		return err
	}
	_, refused := errors.AsType[*scenarios.DirError](err)
	_, stopped := errors.AsType[*interrupted](err)
	if refused || stopped {
		return err
	}
	fmt.Fprintln(stderr, "brownout:", quoteLog(err.Error()))
	return &silent{run.Inconclusive.ExitCode()}
}

// standing are the clusters that are up on this host.
func standing(ctx context.Context) []runRow {
	rows := []runRow{}
	ids, _ := scenarios.Running() // where that cannot be read, no cluster runs either
	for _, id := range ids {
		row := runRow{Run: id, Scenario: upWord, Verdict: upWord, Why: "another user's"}
		if r, err := scenarios.Connect(id); err == nil {
			if info, err := r.Info(ctx); err == nil {
				row.Run, row.Dir = filepath.Base(info.Dir), info.Dir
				row.Why = fmt.Sprintf("cluster %s, %d nodes; brownout down -c %[1]s ends it", id, len(info.Nodes))
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// describeUp prints the nodes of a standing cluster and what to do with them.
func describeUp(ctx context.Context, o *output, id string) error {
	r, err := scenarios.Connect(id)
	if err != nil {
		return err
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	if o.json {
		return o.print(info)
	}
	leader := "n1"
	for _, n := range info.Nodes {
		if n.Leads != nil {
			n.Role = "leader"
		}
		fmt.Fprintf(o.out, "%-4s %-9s %s%s\n", n.Name, n.Role, n.Client, leads(n))
		if n.Role == "leader" {
			leader = n.Name
		}
	}
	which := ""
	if ids, err := scenarios.Running(); err == nil && len(ids) > 1 {
		which = " -c " + info.ID
		fmt.Fprintf(o.talk, "\n%d clusters are up now (brownout ls): commands must name the one they mean.\n", len(ids))
	}
	fmt.Fprintf(o.talk, `
Cluster %s is up; logs and data in %s
  brownout enter%s client -- %s
  brownout enter%[3]s n1
  brownout fault add%[3]s net.delay from=leader to=followers add=5ms
  brownout down%[3]s
`, info.ID, info.Dir, which, tryOn(info.Target, leader))
	return nil
}

// leads says which of several shards a leader leads.
func leads(n scenarios.NodeInfo) string {
	if n.Leads == nil {
		return ""
	}
	return fmt.Sprintf("  of shard %s", strings.Trim(fmt.Sprint(n.Leads), "[]"))
}

func down(ctx context.Context, name string) error {
	r, err := scenarios.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Down(ctx)
}

func enter(ctx context.Context, name, node string, argv []string) error {
	if err := needRoot("enter"); err != nil {
		return err
	}
	r, err := scenarios.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	code, err := scenarios.Enter(context.WithoutCancel(ctx), info, node, argv)
	if err != nil && code != 0 { // as shells do for a command that is not there
		fmt.Fprintln(stderr, "brownout:", err)
	}
	if code != 0 {
		return &silent{code}
	}
	return err
}

func faultAdd(ctx context.Context, name, kind string, words []string) error {
	r, err := scenarios.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	f, err := scenarios.ParseFault(kind, words, len(info.Nodes), max(1, info.Shards), info.Cache != nil)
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

func faultList(ctx context.Context, name, format string) error {
	o, err := newOutput(format)
	if err != nil {
		return err
	}
	r, err := scenarios.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	list, err := r.Faults(ctx)
	if err != nil {
		return err
	}
	if o.json {
		return o.print(list)
	}
	for _, f := range list {
		fmt.Fprintf(o.out, "%-4s %-14s %-24s by %-9s %s  bit: %s %s\n", f.ID, f.Kind, strings.Join(f.Nodes, " "), f.Provider,
			tui.Dose(f.Requested), f.Bit, f.Why)
	}
	return nil
}

func faultRemove(ctx context.Context, name, id string) error {
	r, err := scenarios.Connect(name)
	if err != nil {
		return &usageError{err}
	}
	return r.Remove(ctx, id)
}

func clean(ctx context.Context, format string, dry, all bool) error {
	o, err := newOutput(format)
	if err != nil {
		return err
	}
	if err := needRoot("clean"); err != nil {
		return err
	}
	found, err := undo.Find(ctx, all)
	if err == nil && !dry {
		found, err = undo.Sweep(ctx, all)
	}
	if o.json {
		return errors.Join(err, o.print(found))
	}
	for _, r := range found {
		fmt.Fprintf(o.out, "%s %s\n", r.Kind, r.Name)
	}
	if err != nil {
		return err
	}
	if len(found) == 0 {
		fmt.Fprintln(o.talk, "nothing left behind on this host")
	}
	return nil
}

func doctor(ctx context.Context, format string, measure bool) error {
	o, err := newOutput(format)
	if err != nil {
		return err
	}
	rows := faults.Survey(ctx)
	available := 0
	for _, r := range rows {
		if r.Verdict == faults.RowOK {
			available++
		}
	}
	// Before we measure, which would be most of what there is to see.
	now, err := telemetry.Look(ctx, os.TempDir(), 500*time.Millisecond)
	if err != nil {
		fmt.Fprintf(o.talk, "the host's noise is not known: %v\n", err)
	}
	known := err == nil
	if measure && available > 0 {
		if o.tty {
			fmt.Fprintln(o.talk, "measuring some of them on this host, 10 s ...")
		}
		measured, err := faults.Quick(ctx, self)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, m := range measured {
			for i := range rows {
				if rows[i].Kind == m.Kind {
					m.Others, m.Why = rows[i].Others, join(m.Why, rows[i].Why)
					rows[i] = m
				}
			}
		}
		if err != nil { // what a host can do is one thing, whether it does now another
			fmt.Fprintf(o.talk, "not measured: %v\n", err)
		}
	}
	if o.json {
		full := make([]doctorRow, len(rows))
		for i, r := range rows {
			full[i].Row = r
			if known {
				full[i].Host = &now
			}
		}
		err := o.print(full)
		if err == nil && available == 0 {
			err = &silent{exitUnsupported}
		}
		return err
	}
	fmt.Fprintf(o.out, "  %-17s  %-9s  %-34s  %s\n", "FAULT", "BY", "ASKED: MEASURED NOW", "OTHER PROVIDERS, WHAT IS MISSING  → ITS CURE")
	said := rows
	if all := sameReason(rows); all != nil { // once is enough
		said = []faults.Row{*all}
	}
	for _, r := range said {
		mark := map[string]string{faults.RowOK: "✓", faults.RowOff: "~"}[r.Verdict]
		fmt.Fprintf(o.out, "%s %-17s  %-9s  %-34s  %s\n", cmp.Or(mark, "✗"), r.Kind, r.Provider, doctorDose(r), doctorNote(r))
	}
	if known {
		fmt.Fprintf(o.out, "\nHost now: %s (in %s)\n", now, os.TempDir())
	}
	if err := stacks.Check(); err != nil {
		fmt.Fprintf(o.out, "Stacks of threads are not recorded: %v\n", err)
	} else {
		fmt.Fprintln(o.out, "Stacks of threads can be recorded.")
	}
	fmt.Fprintf(o.out, "%d of %d faults available (✓ or ~).\n", available, len(rows))
	if available == 0 {
		return &silent{exitUnsupported}
	}
	return nil
}

// A doctorRow says of one kind of fault what this host can do, and what the host
// did shortly before it was measured: nil if that is not known.
type doctorRow struct {
	faults.Row
	Host *telemetry.Now `json:"host"`
}

// sameReason returns one row in place of all, if nothing is available for one reason.
func sameReason(rows []faults.Row) *faults.Row {
	for _, r := range rows {
		if r.Verdict != faults.RowUnavailable || r.Why != rows[0].Why {
			return nil
		}
	}
	return &faults.Row{Kind: "every fault", Verdict: faults.RowUnavailable, Why: rows[0].Why, Cure: rows[0].Cure}
}

// doctorDose is how exactly a fault was given just now.
func doctorDose(r faults.Row) string {
	if r.Requested == "" {
		return ""
	}
	return fmt.Sprintf("%s: %s (%+.1f %%, n=%d)", r.Requested, r.MeasuredP50, r.ErrorPct, r.N)
}

func doctorNote(r faults.Row) string {
	note := r.Why
	if r.Others != nil {
		note = join("or "+strings.Join(r.Others, ", "), note)
	}
	if r.Cure != "" {
		note += "  → " + r.Cure
	}
	return note
}

func join(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}
