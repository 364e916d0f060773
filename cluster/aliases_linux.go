package cluster

import (
	"context"
	"os"

	"brownout/cluster/internal/sandbox"
	"brownout/cluster/network"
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
		return InitMain(argv[2:]), true
	case "_reaper":
		return ReaperMain(argv[2:]), true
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

// InitMain is the main function of a node's init process, and returns its exit code. [RunHelper] calls it.
func InitMain(args []string) int { return sandbox.InitMain(args) }

// ProbeFileBytes is the size of a [Node.ProbeFile].
const ProbeFileBytes = sandbox.ProbeFileBytes

// Package [network] describes these types.
type (
	Switch        = network.Switch
	SwitchConfig  = network.SwitchConfig
	Port          = network.Port
	Flow          = network.Flow
	TamperedError = network.TamperedError
)

// MaxPorts is [network.MaxPorts].
const MaxPorts = network.MaxPorts

// NewSwitch calls [network.NewSwitch].
func NewSwitch(ctx context.Context, cfg SwitchConfig) (*Switch, error) {
	return network.NewSwitch(ctx, cfg)
}

// ProbeSwitch calls [network.ProbeSwitch].
func ProbeSwitch(ctx context.Context) error { return network.ProbeSwitch(ctx) }

// ProbeWire calls [network.ProbeWire].
func ProbeWire(ctx context.Context) error { return network.ProbeWire(ctx) }

// ProbeNetem calls [network.ProbeNetem].
func ProbeNetem(ctx context.Context) (seeded bool, err error) { return network.ProbeNetem(ctx) }

// Emulable calls [network.Emulable].
func Emulable(imp wire.Impairment) error { return network.Emulable(imp) }

// Tampered calls [network.Tampered].
func Tampered(err error) string { return network.Tampered(err) }
