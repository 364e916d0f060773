// Package turns schedules a sequence of faults on one long-running cluster. Each fault starts after the previous one
// has settled and a baseline period has passed.
package turns

import (
	"time"

	"brownout/internal/plan"
)

const (
	// FaultFreeGap is the fault-free period before each fault.
	FaultFreeGap = 4200 * time.Millisecond
	// BaselineDuration is the length of the last part of [FaultFreeGap], which serves as the fault's baseline.
	BaselineDuration = 4 * time.Second
)

// SettleTime returns how long the effects of a fault kind may last after it ends: a backlog, reclaimed pages, or a node
// that has to catch up.
func SettleTime(kind string) time.Duration {
	k, _ := plan.LookupKind(kind)
	disturbsPageCache := k.Subsystem == plan.SubsystemDisk || k.Subsystem == plan.SubsystemMemory
	if k.LeavesBacklog || disturbsPageCache || plan.EffectsOf(kind, nil).Any(plan.EndsProcess) {
		return 4 * time.Second
	}
	return 2 * time.Second
}

// NextFaultStart returns the earliest time at which a fault may start, if faults of the given kinds end at the time
// end.
func NextFaultStart(end time.Duration, kinds ...string) time.Duration {
	settle := time.Duration(0)
	for _, k := range kinds {
		settle = max(settle, SettleTime(k))
	}
	return end + settle + FaultFreeGap
}
