package runner

import (
	"brownout/internal/livecluster"
	"brownout/internal/runner/testagent"
	"brownout/internal/session/helpermain"
	"brownout/internal/sys/crash"
)

// RunHelperProcess runs the helper process that argv names, such as a node's init process, and returns its exit code. A
// helper process is this program executed again, so every program that starts runs must call RunHelperProcess before
// parsing its command line. ok is false if argv names no helper.
func RunHelperProcess(argv []string, parser livecluster.EntryParser) (code int, ok bool) {
	if code, ok := helpermain.Run(argv, parser); ok || len(argv) < 2 {
		return code, ok
	}

	switch args := argv[2:]; argv[1] {
	case crashedSubcommand:
		return crashedMain(args), true
	case abortedSubcommand:
		crash.ReportToParent()
		return abortedMain(args), true
	case testagent.Subcommand:
		crash.ReportToParent()
		return testagent.Main(), true
	}
	return 0, false
}
