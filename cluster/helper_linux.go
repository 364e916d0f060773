package cluster

import (
	"os"

	"brownout/cluster/internal/sandbox"
	"brownout/internal/sys/helpers"
	"brownout/internal/wire"
)

// RunHelper runs the helper process that argv names, and returns its exit code. A cluster executes its program again
// for each node's init process, for the link emulator and for the cleanup. So begin main with:
//
//	if code, isHelper := cluster.RunHelper(os.Args); isHelper {
//		os.Exit(code)
//	}
//
// faults.RunHelper and scenarios.RunHelper include this call.
func RunHelper(argv []string) (code int, isHelper bool) {
	switch helpers.Name(argv) {
	case "_init":
		return sandbox.InitMain(argv[2:]), true
	case "_reaper":
		return reaperMain(argv[2:]), true
	case "_wire":
		helpers.OutliveJobSignals()
		return wire.Main(argv[2:]), true
	}
	return 0, false
}

// checkNotHelper keeps a helper that its program has not served from starting further helpers. Only the server of a
// long-running cluster is a helper that has its own.
func checkNotHelper() error {
	if helpers.Name(os.Args) == "_up" {
		return nil
	}
	return helpers.CheckNotHelper(os.Args)
}

// ProbeFileBytes is the size of a [Node.ProbeFile].
const ProbeFileBytes = sandbox.ProbeFileBytes
