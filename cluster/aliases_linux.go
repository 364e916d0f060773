package cluster

import (
	"context"

	"brownout/cluster/internal/sandbox"
	"brownout/cluster/network"
	"brownout/internal/wire"
)

// InitMain is the main function of a node's init process, and returns its exit code. [Config.Exe] must call it if its
// first argument is "_init".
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
