package plan

// A Subsystem is the part of a cluster on which a kind of fault acts, and which its probe therefore measures.
type Subsystem int

// These are the values of [Subsystem].
const (
	SubsystemProcess Subsystem = iota // a node's processes, including their runtime and their code
	SubsystemCPU
	SubsystemMemory
	SubsystemDisk
	SubsystemLock // the lock on the store's data
	SubsystemWallClock
	SubsystemMonotonicClock
	SubsystemNetwork
	SubsystemDNS
	SubsystemRequests // single HTTP requests and gRPC calls
	SubsystemHost     // the resources that all nodes share
)

// SubsystemOf returns the subsystem of a kind of fault. Actions and fixes count as [SubsystemProcess].
func SubsystemOf(kind string) Subsystem {
	k, _ := LookupKind(kind)
	return k.Subsystem
}

// Effects is a set of things that a fault may do to its nodes or links, or to the host. The code that schedules, judges
// and reports faults asks for effects instead of names, so that it need not change for a new kind of fault.
type Effects uint

// These are the elements of [Effects].
const (
	EndsProcess    Effects = 1 << iota // a process exits, and brownout usually starts it again
	StallsProcess                      // a process stops serving, but keeps its connections open
	StarvesProcess                     // a process runs short of CPU time or memory
	ExhaustsMemory                     // the fault itself uses up a node's memory, which can cause an OOM kill

	BlocksAllocations // a node gets no more memory, but is not killed for that

	FailsFileOps      // file operations return errors
	LosesUnsyncedData // a node loses writes that it had not synced
	LosesSyncedData   // a node gets an empty or outdated disk
	DamagesData       // a node reads other bytes than it wrote

	AltersPackets     // packets are delayed, changed or dropped, to a known degree
	DropsConnections  // TCP connections stop working silently: the peer gets no error
	ResetsConnections // TCP connections end with an error
	AltersRequests    // a proxy delays or fails requests

	DelaysCode // single calls of a function wait, while the rest of their process runs

	LoadsHostCPU  // the fault can itself cause CPU steal, or stall brownout
	LoadsHostDisk // the fault, or the recovery from it, can itself stall the probe of the host's disk
)

// Any reports whether e has at least one of the given effects.
func (e Effects) Any(of Effects) bool { return e&of != 0 }

// All reports whether e has all of the given effects.
func (e Effects) All(of Effects) bool { return e&of == of }

// EffectsOf returns the effects of a fault or an action with the parameters p. An unknown kind has none.
func EffectsOf(kind string, p Params) Effects {
	if k, _ := LookupKind(kind); k.Effects != nil {
		return k.Effects(p)
	}
	action, _ := LookupActionKind(kind)
	return action.SideEffects
}

// Effects returns the effects of the fault.
func (f Fault) Effects() Effects { return EffectsOf(f.Kind, f.Params) }

// OnlyRestarts reports whether a fault restarts its nodes merely to take effect, so that they run while it is active.
func OnlyRestarts(kind string, p Params) bool {
	effects := EffectsOf(kind, p)
	actsOnStoppedNode := SubsystemOf(kind) == SubsystemProcess || effects.Any(LosesUnsyncedData|DamagesData)
	return effects.Any(EndsProcess) && !actsOnStoppedNode
}

// OnlyKills reports whether a fault ends processes at once, and leaves them undisturbed while they run.
func OnlyKills(kind string, p Params) bool {
	effects := EffectsOf(kind, p)
	return SubsystemOf(kind) == SubsystemProcess && effects.Any(EndsProcess) && !effects.Any(StallsProcess)
}

// always returns a [Kind.Effects] that does not depend on the parameters.
func always(e Effects) func(Params) Effects {
	return func(Params) Effects { return e }
}
