package inspect

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"time"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/observe"
)

// diagnoseProcesses diagnoses processes that brownout did not start.
func diagnoseProcesses(ctx context.Context, pids []int, cgroups []string, opt diagnoseOptions) error {
	// Stop observing a little early, because detaching and printing also count towards --for.
	watch, cancel := context.WithTimeout(ctx, opt.duration-min(opt.duration/20, 250*time.Millisecond))
	defer cancel()
	// Loading BPF programs and symbols makes much garbage, and collecting it takes CPU time from the server.
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	o, err := console.NewOutput(opt.output)
	if err != nil {
		return err
	}
	processes, err := observe.FindProcesses(pids, cgroups)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	console.NothingToCleanUp.Store(true)
	var names []string
	for _, p := range processes {
		names = append(names, p.Name)
		p.ReadStatements = opt.statements
	}
	fmt.Fprintf(o.WrappedErrOut(), "observing %s for %v, read-only\n", strings.Join(names, ", "), opt.duration)
	inspection, err := observe.Inspect(watch, processes)
	if err != nil {
		return err
	}
	d, err := inspection.Diagnose()
	switch {
	case err != nil && ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return errors.New(err.Error() + ": they must run for that long, and a busy host needs a longer --for")
	case o.JSON:
		return o.PrintJSON(d)
	}
	return o.PrintDiagnosis(d)
}
