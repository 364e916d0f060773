package testbed

import (
	"context"
	"fmt"

	"brownout/cluster"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/selector"
	systems "brownout/internal/target"
)

// AllowAnyStep configures a cluster for faults and actions that are not known at its start.
func AllowAnyStep(cfg *cluster.Config, p *plan.Plan) error {
	cfg.NewAddresses = true

	// For a change of members, a store may need an account that conflicts with the user's own login or configuration.
	mayReconfigure := p.Target.Auth == nil && p.Target.Config["conf"] == ""
	for _, kind := range plan.ActionKinds {
		action := plan.Action{Kind: kind.Name, On: selector.All, Commands: p.ActionCommands[kind.Name]}
		if action.Commands == nil && !mayReconfigure {
			continue
		}
		if err := systems.PrepareAction(cfg.Groups, p, action); err != nil {
			return fmt.Errorf("target.actions: %s: %w", kind.Name, err)
		}
	}
	return nil
}

// DiskForAnyFault returns the disk setup that supports the most faults.
func DiskForAnyFault(p *plan.Plan) cluster.Disk {
	disk := cluster.Disk{Disk: cluster.DiskAny, Keep: &faultfs.Keep{Torn: true, Names: true}}
	if p.Target.Disk == plan.DiskPlain {
		disk.Disk = cluster.DiskPlain
	}
	return disk
}

// ArmDisks starts to track unsynced data, for a later power loss.
func ArmDisks(ctx context.Context, c *cluster.Cluster) {
	for _, n := range c.Boxes() {
		_ = n.ArmDisk(ctx, true) // if a disk cannot lose power, the fault that needs it reports that
	}
}
