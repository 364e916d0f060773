package helpermain

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"brownout/faults"
	"brownout/internal/escape/secret"
	"brownout/internal/livecluster"
	"brownout/internal/sys/crash"
	"brownout/internal/sys/helpers"
	"brownout/internal/target"
	"brownout/internal/workload"
	"brownout/internal/workload/tool"
	"brownout/kvserver"
)

// Run runs the helper process that argv names, and returns its exit code. isHelper is false if argv names none.
func Run(argv []string, parser livecluster.EntryParser) (code int, isHelper bool) {
	if len(argv) < 2 {
		return 0, false
	}
	secret.InheritFromEnviron()

	// kvserver is not in this list, because its crash is a failure of the store under test, not of brownout.
	if helpers.Name(argv) != "" {
		crash.ReportToParent()
	}

	switch args := argv[2:]; argv[1] {
	case "_load":
		helpers.OutliveJobSignals()
		return workload.Serve(target.LookupDialer), true
	case tool.InitSubcommand:
		return tool.InitMain(args), true
	case "_up":
		return livecluster.ServeMain(args, parser), true
	case "kvserver":
		return kvserverMain(args), true
	}
	return faults.RunHelper(argv)
}

// kvserverMain runs kvserver, the built-in store under test, which is independent of the rest of brownout.
func kvserverMain(args []string) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := kvserver.Main(ctx, args, os.Stdout, os.Stderr); err != nil && !errors.Is(err, context.Canceled) {
		fmt.Fprintln(os.Stderr, "kvserver:", err)
		return 1
	}
	return 0
}
