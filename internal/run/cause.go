package run

import (
	"fmt"
	"time"
)

// A Cause explains why a probe could not verify a fault or its removal. It is stored in [Fault.Measured] and selects
// the advice that reports print. Runs recorded by older versions have no Cause.
type Cause string

// Values of [Cause].
const (
	CauseTooShort          Cause = "too_short"         // the probe got too few samples; see [Fault.NeedsFor]
	CauseNoAffectedCall    Cause = "not_called"        // the store made no call that the fault affects
	CauseLimitNotReached   Cause = "limit_not_reached" // nothing could show the limit, as on a host that is slower
	CauseOtherFault        Cause = "other_fault"       // another fault hides the effect of this fault
	CauseProbeStarved      Cause = "host_busy"         // the probe or the injector got too little CPU time
	CauseRemovedExternally Cause = "undone"            // something outside the run removed the fault
	CauseFilesOutsideDisk  Cause = "outside_disk"      // the node writes to files that disk faults cannot affect
	CauseEncrypted         Cause = "encrypted"         // the port speaks TLS, so its requests cannot be read
	CauseNoCluster         Cause = "no_cluster"        // the fault is between replicas that exchanged no data
	CauseNetemQueue        Cause = "netem_queue"       // netem dropped packets below its rate limit
)

// OnlyRestartLateKey is a key in [Fault.Measured]. Its value is true if an injected crash took effect, and the only
// deviation from the request was that the node restarted too late.
const OnlyRestartLateKey = "only_restart_late"

// UndoneByCPUUsageKey is the key in [Fault.Measured] for whether [CauseRemovedExternally] was only inferred from CPU
// usage, which a busy host changes too. Older runs lack it.
const UndoneByCPUUsageKey = "undone_by_cpu_usage"

// Keys in [Fault.Measured] of a limit on bandwidth, CPU, disk or memory. Older runs have neither.
const (
	LimitReachedKey = "limit_reached" // whether any of the fault's nodes or links needed more than the limit
	LimitUsageKey   = "limit_usage"   // what the busiest one used, as in "n1 used 11% of 50%"
)

// ReadBackKey is true in [Fault.Measured] if no packet or call could be timed. The values are then the enforcer's
// setting, as it was read back.
const ReadBackKey = "read_back"

// LinksUsedKey is the key in [Fault.Measured] for whether a program other than brownout used any link of a fault on
// packets while it was active. Older runs lack it.
const LinksUsedKey = "links_used"

// UnaffectedKey is the key in [Fault.Measured] for those nodes of a fault that did nothing that it affects.
const UnaffectedKey = "unaffected"

// IsUnreachedLimit reports whether the fault is a limit that was in place, and that the store stayed below.
func (f Fault) IsUnreachedLimit() bool {
	return f.Bit == EffectVerified && f.Measured[LimitReachedKey] == false
}

// DescribeUnreached returns a phrase such as "not reached: n1 used 11% of 50%", or "" for any other fault.
func (f Fault) DescribeUnreached() string {
	if !f.IsUnreachedLimit() {
		return ""
	}
	return fmt.Sprint("not reached: ", f.Measured[LimitUsageKey])
}

// Keys in [Fault.Measured] of a disk delay, which are set only if the node's operations queued for the lock of a file
// that a delayed operation held. That wait was not requested.
const (
	LockWaitKey      = "lock_wait_ns"      // the mean wait for each delayed operation
	MaxLockWaitKey   = "max_lock_wait_ns"  // the wait at the end of the longest queue
	LockWaitShareKey = "lock_wait_percent" // the wait as a share of all latency that the fault added
	LockBusyKey      = "lock_busy_percent" // the share of the time in which there was a queue
)

// Keys in [Fault.Measured] of a power loss, for the numbers of the store's files that kept a part of a write, and that
// end in zeros.
const (
	PartialWritesKey = "partial_n"
	ZeroedFilesKey   = "zeroed_n"
)

// Keys in [Fault.Measured] of a power loss, for the store's files that lost bytes, for the names that only the strict
// model reverted, and for the age of the oldest change that was lost. Older runs lack the age.
const (
	StrictOnlyKey    = "strict_only"
	UnsyncedFilesKey = "unsynced_files"
	LostDataAgeKey   = "lost_age_ns"
)

// Keys in [Fault.Measured] of a fault that delays a function.
const (
	FunctionKey       = "function"           // the whole name
	FunctionCallsKey  = "calls_n"            // all calls during the fault
	FunctionHitsKey   = "hits_n"             // the delayed calls
	BreakpointCostKey = "breakpoint_cost_ns" // the time that each of the other calls lost
	// BreakpointShareKey is that loss as a share of all time that the fault added. It is set only if it matters.
	BreakpointShareKey = "breakpoint_percent"
	// SchedulerWaitKey is how long a typical delayed call then waited to run again. It is set only if it matters.
	SchedulerWaitKey = "scheduler_wait_ns"
)

// Keys in [Fault.Measured] for the [Cause], and for the minimum fault duration that the probe needs.
const (
	causeKey            = "cause"
	requiredDurationKey = "needs_for_ns"
)

// Mark adds the cause to a fault's measured values, which may be nil, and returns the resulting map.
func (c Cause) Mark(values map[string]any) map[string]any {
	if values == nil {
		values = map[string]any{}
	}
	values[causeKey] = string(c)
	return values
}

// MarkTooShort adds the cause [CauseTooShort] to a fault's measured values, and returns the resulting map. It also
// stores needs, the fault duration that would give the probe enough samples, rounded up to whole seconds. If the values
// already hold a longer duration, that duration is kept.
func MarkTooShort(values map[string]any, needs time.Duration) map[string]any {
	needs = max((needs + time.Second - 1).Truncate(time.Second), Fault{Measured: values}.NeedsFor())
	values = CauseTooShort.Mark(values)
	values[requiredDurationKey] = int64(needs)
	return values
}

// CauseOf returns the [Cause] stored in measured values, or "" if there is none.
func CauseOf(values map[string]any) Cause {
	c, _ := values[causeKey].(string)
	return Cause(c)
}

// NeedsFor returns how long a fault with the cause [CauseTooShort] would have to last for its probe to get enough
// samples. It returns 0 if no such duration is recorded.
func (f Fault) NeedsFor() time.Duration {
	switch v := f.Measured[requiredDurationKey].(type) {
	case int64:
		return time.Duration(v)
	case float64: // the type of a number that was decoded from JSON
		return time.Duration(v)
	}
	return 0
}
