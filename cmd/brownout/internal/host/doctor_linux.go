package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/faults"
	"brownout/internal/runner"
	"brownout/internal/sys/tracepoint"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/stacks"
)

// runDoctor implements "brownout doctor", which prints the faults that this host can inject. If measure is set, it also
// runs a self-test that injects and measures a sample of them.
func runDoctor(ctx context.Context, format string, measure bool) error {
	o, err := console.NewOutput(format)
	if err != nil {
		return err
	}

	clusterErr := tryCluster(ctx)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if clusterErr != nil {
		if !o.JSON { // every other check would fail for the same reason
			fmt.Fprintln(o.Out, console.WrapMessage("brownout "+clusterErr.Error(), o.Term.Width))
			return &console.SilentError{Code: console.ExitUnsupported}
		}
		o.PrintError(clusterErr.Error())
	}

	rows := faults.Survey(ctx)
	if clusterErr != nil {
		markUnavailable(rows, clusterErr)
	}
	available := 0
	for _, r := range rows {
		if r.Verdict == faults.RowOK {
			available++
		}
	}
	// Measure the host's background load before the self-test, whose own load would dominate the measurement.
	noise, err := telemetry.MeasureHostLoad(ctx, os.TempDir(), 500*time.Millisecond)
	if err != nil {
		fmt.Fprintf(o.WrappedErrOut(), "host noise not measured: %v\n", err)
	}
	noiseKnown := err == nil
	if measure && available > 0 {
		if o.CanRedraw {
			fmt.Fprintln(o.WrappedErrOut(), "injecting and measuring sample faults (10 s) ...")
		}
		measured, err := faults.Quick(ctx, selfExe)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		for _, m := range measured {
			for i := range rows {
				if rows[i].Kind == m.Kind {
					m.Others, m.Why = rows[i].Others, joinNotes(m.Why, rows[i].Why)
					rows[i] = m
				}
			}
		}
		if err != nil { // only a warning: a failed self-test does not change which faults the host supports
			fmt.Fprintf(o.WrappedErrOut(), "not measured: %v\n", err)
		}
	}
	if o.JSON {
		full := make([]doctorRow, len(rows))
		for i, r := range rows {
			full[i].Row = r
			if noiseKnown {
				full[i].Host = &noise
			}
		}
		err := o.PrintJSON(full)
		if err == nil && available == 0 {
			err = &console.SilentError{Code: console.ExitUnsupported}
		}
		return err
	}
	printFaultSupport(o, rows, available)
	if noiseKnown {
		fmt.Fprintf(o.WrappedOut(), "\nHost now: %s (in %s)\n", noise, os.TempDir())
	}
	for _, q := range noise.Quotas {
		fmt.Fprintf(o.WrappedOut(), "An outer CPU quota of %.3g CPUs (%s) has throttled this job for %v so far. "+
			"Throttling distorts latencies: raise the quota, or limit the job with a cpuset.\n",
			q.CPUs, q.Cgroup, q.Throttled.Round(time.Millisecond))
	}
	if err := stacks.CheckSupported(); err != nil {
		fmt.Fprintf(o.WrappedOut(), "Thread stack sampling is not available: %v\n", err)
	} else {
		fmt.Fprintln(o.WrappedOut(), "Thread stack sampling is available.")
	}
	if threads, err := tracepoint.OpenThreads(1); err != nil {
		fmt.Fprintf(o.WrappedOut(), "The time account uses sampled thread states: %v\n", err)
	} else if threads.Close() == nil {
		fmt.Fprintln(o.WrappedOut(), "Scheduler and system call tracepoints are available.")
	}
	if events, err := tracepoint.OpenEvents(); err != nil {
		fmt.Fprintf(o.WrappedOut(), "The diagnosis uses only meters: %v\n", err)
	} else if events.Close() == nil {
		fmt.Fprintln(o.WrappedOut(), "Request tracing is available.")
	}
	for _, line := range describeSecurityPolicies() {
		fmt.Fprintln(o.WrappedOut(), line)
	}
	if available == 0 {
		return &console.SilentError{Code: console.ExitUnsupported}
	}
	return nil
}

// tryCluster returns the reason why this host cannot start a cluster, or nil.
func tryCluster(ctx context.Context) error {
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	if err := faults.TryCluster(ctx, selfExe); err != nil {
		return fmt.Errorf("cannot %w", err)
	}
	return nil
}

// markUnavailable gives the reason why no cluster starts to each row that has no reason of its own.
func markUnavailable(rows []faults.Row, clusterErr error) {
	why, cure := clusterErr.Error(), ""
	if u, hasCure := errors.AsType[*faults.Unsupported](clusterErr); hasCure {
		why, cure = u.What+": "+u.Why, u.Cure
	}

	for i, r := range rows {
		if r.Verdict != faults.RowUnavailable {
			rows[i] = faults.Row{Kind: r.Kind, Verdict: faults.RowUnavailable, Why: why, Cure: cure}
		}
	}
}

// printFaultSupport prints how many faults are available, and then how this host injects each of them.
func printFaultSupport(o *console.Output, rows []faults.Row, available int) {
	w := o.ListOut()
	beforeRemedy := "  → "
	if o.OnTerminal { // a remedy may be a command, so it starts its own line
		beforeRemedy = "\n    → "
	}

	fmt.Fprintf(w, "%d of %d faults available (✓ or ~).\n", available, len(rows))
	fmt.Fprintf(w, "\n  %-17s  %-9s  %s\n", "FAULT", "PROVIDER", "REQUESTED: MEASURED; ALTERNATIVES; PROBLEM")
	if all := commonUnavailableRow(rows); all != nil { // print a common reason only once
		rows = []faults.Row{*all}
	}
	for _, r := range rows {
		mark := cmp.Or(map[string]string{faults.RowOK: "✓", faults.RowOff: "~"}[r.Verdict], "✗")
		row := fmt.Sprintf("%s %-17s  %-9s  %s", mark, r.Kind, r.Provider,
			joinNotes(formatAccuracy(r), formatDoctorNote(r)))
		if r.Cure != "" {
			row += beforeRemedy + r.Cure
		}
		fmt.Fprintln(w, strings.TrimRight(row, " "))
	}
}

// A doctorRow is one element of the JSON output of "brownout doctor": this host's support for one kind of fault. Host
// is the host's background load shortly before the self-test, or nil if it could not be measured.
type doctorRow struct {
	faults.Row
	Host *telemetry.HostLoad `json:"host"`
}

// commonUnavailableRow returns a single summary row if all faults are unavailable for the same reason, and otherwise
// nil.
func commonUnavailableRow(rows []faults.Row) *faults.Row {
	for _, r := range rows {
		if r.Verdict != faults.RowUnavailable || r.Why != rows[0].Why {
			return nil
		}
	}
	return &faults.Row{Kind: "every fault", Verdict: faults.RowUnavailable, Why: rows[0].Why, Cure: rows[0].Cure}
}

// formatAccuracy formats the requested and the measured intensity of a fault, or returns "" if the self-test did not
// inject it.
func formatAccuracy(r faults.Row) string {
	if r.Requested == "" {
		return ""
	}
	return fmt.Sprintf("%s: %s (%+.1f %%, n=%d)", r.Requested, r.MeasuredP50, r.ErrorPct, r.N)
}

// formatDoctorNote formats the last column of a row: the other mechanisms that can inject the fault, and the problem.
func formatDoctorNote(r faults.Row) string {
	note := r.Why
	if r.Others != nil {
		note = joinNotes("or "+strings.Join(r.Others, ", "), note)
	}
	return note
}

func joinNotes(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}
