package runner

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"brownout/cluster"
	"brownout/faults"
	"brownout/internal/escape/secret"
	"brownout/internal/livecluster"
	"brownout/internal/runner/testagent"
	"brownout/internal/sys/crash"
	"brownout/internal/target"
	"brownout/internal/wire"
	"brownout/internal/workload"
	"brownout/internal/workload/tool"
	"brownout/kvserver"
)

// RunHelperProcess runs the helper process that argv names, such as a node's init process, and returns its exit code. A
// helper process is this program executed again, so every program that starts runs must call RunHelperProcess before
// parsing its command line. ok is false if argv names no helper.
func RunHelperProcess(argv []string, parser livecluster.EntryParser) (code int, ok bool) {
	if len(argv) < 2 {
		return 0, false
	}
	secret.InheritFromEnviron()
	args := argv[2:]
	// Pass the stack trace of a crash to the parent process. kvserver is exempt, because its crash is a failure of the
	// store under test, not of brownout.
	if strings.HasPrefix(argv[1], "_") && argv[1] != crashedSubcommand {
		crash.ReportToParent()
	}
	switch argv[1] {
	case crashedSubcommand:
		return crashedMain(args), true
	case abortedSubcommand:
		return abortedMain(args), true
	case "_init":
		return cluster.InitMain(args), true
	case "_reaper":
		return cluster.ReaperMain(args), true
	case "_wire":
		outliveJobSignals()
		return wire.Main(args), true
	case "_load":
		outliveJobSignals()
		return workload.Serve(target.LookupDialer), true
	case tool.InitSubcommand:
		return tool.InitMain(args), true
	case testagent.Subcommand:
		return testagent.Main(), true
	case "_tenant":
		return faults.TenantMain(args), true
	case "_fileprobe":
		return faults.FileProbeMain(args), true
	case "_spin":
		return faults.SpinMain(args), true
	case "_flood":
		return faults.FloodMain(args), true
	case "_up":
		return livecluster.ServeMain(args, parser), true
	case "kvserver":
		return kvserverMain(args), true
	}
	return 0, false
}

// outliveJobSignals keeps a helper running when every process of its job is asked to end. The supervisor then collects
// the helper's data and stops it. Unlike an ignored signal, a caught one is not inherited.
func outliveJobSignals() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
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
