package crashtest

import (
	"slices"
	"strconv"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A faultVariant is one way to disrupt a kind of file operation, such as a power loss just after the call.
type faultVariant struct {
	name string
	kind string
	// injectAt is plan.HoldBefore or plan.HoldAfter. It selects whether the fault is injected before or after the
	// system call takes effect.
	injectAt  string
	params    string // the fault's parameters except "on"; a disk fault also gets the operation and the file
	appliesTo func(*Kind) bool
	// singleNode injects the fault only on the node that performs the operation. Otherwise it hits all nodes, since a
	// quorum hides one node's loss.
	singleNode bool
	// isDelayed injects the fault shortly after the operation instead of at it, so that the store first acknowledges
	// writes that depend on the operation.
	isDelayed bool
	// appliesAtStart further restricts appliesTo during the nodes' first start, where each crash point costs a whole
	// run. If it is nil, the variant is not used during the first start.
	appliesAtStart func(*Kind) bool
}

const (
	// crashDowntime is how long the nodes stay down after a crash of all of them.
	crashDowntime = 30 * time.Millisecond
	// singleNodeDowntime is the downtime of a single-node crash, after which the node must catch up with the others.
	singleNodeDowntime = 2 * time.Second
	// maxCallNumber is the highest number n for which a trigger waits for the nth matching call.
	maxCallNumber = 20
)

// faultLengths holds the duration of each kind of fault that is not a crash.
var faultLengths = map[string]time.Duration{
	"disk.hang":  time.Second,     // longer than most election timeouts
	"disk.delay": 5 * time.Second, // about ten slow commits, since later writes hide most effects of a repeated one
	"disk.error": 300 * time.Millisecond,
}

func anyOp(*Kind) bool { return true }

func isMutation(k *Kind) bool { return k.Op != "read" && k.Op != "open" }

func isFsync(k *Kind) bool { return k.Op == "fsync" }

func occursWhileServing(k *Kind) bool { return k.Phase == PhaseLoad || k.Phase == PhaseAction }

func isLoadFsync(k *Kind) bool { return isFsync(k) && k.Phase == PhaseLoad }

// isTearable reports whether a power loss can keep a part of a write.
func isTearable(k *Kind) bool { return k.TearableShare > 0 }

// canEndInZeros reports whether a power loss can leave zeros in place of a write or of its end.
func canEndInZeros(k *Kind) bool { return k.Appends }

// replacesFiles reports whether a serving store creates, renames, empties or removes a file with this operation.
func replacesFiles(k *Kind) bool {
	return occursWhileServing(k) && slices.Contains(maintenanceOps, k.Op)
}

// isVisibleAfterKill reports whether an operation changes the files that a process finds after it was killed.
func isVisibleAfterKill(k *Kind) bool { return isMutation(k) && k.Op != "fsync" }

// canPersist reports whether an operation can change the data that survive a power loss. A write can do so with O_SYNC.
func canPersist(k *Kind) bool { return k.Op == "fsync" || k.Op == "write" }

// Names of the fault variants that may leave the same disk contents; see [milderVariants].
const (
	strictPowerLossAfter  = "power.loss after, names: synced"
	defaultPowerLossAfter = "power.loss after"
	killAfter             = "process.kill after"
)

const tornToZeros = "disk.torn after, tail: zeros"

// faultVariants is in the order in which a kind of file operation gets them. It begins with the extremes: a crash that
// discards all that it may, one that keeps a part of a write, and one that keeps everything. A power loss before a call
// precedes the one after it, because [findWaitingPoints] runs the last of several equivalent points.
var faultVariants = []faultVariant{
	{
		name: strictPowerLossAfter, kind: "power.loss", injectAt: plan.HoldAfter,
		params: "names: synced", appliesTo: isMutation,
	},
	{name: "disk.torn after", kind: "disk.torn", injectAt: plan.HoldAfter, appliesTo: isTearable},
	{
		name: tornToZeros, kind: "disk.torn", injectAt: plan.HoldAfter, params: "tail: zeros",
		appliesTo: canEndInZeros,
	},
	{
		name: killAfter, kind: "process.kill", injectAt: plan.HoldAfter, appliesTo: isVisibleAfterKill,
		appliesAtStart: isVisibleAfterKill,
	},
	{
		name: "power.loss later, names: synced", kind: "power.loss", injectAt: plan.HoldAfter,
		params: "names: synced", appliesTo: replacesFiles, isDelayed: true,
	},
	{name: "power.loss later", kind: "power.loss", injectAt: plan.HoldAfter, appliesTo: replacesFiles, isDelayed: true},
	{name: "power.loss before", kind: "power.loss", injectAt: plan.HoldBefore, appliesTo: canPersist},
	{
		name: defaultPowerLossAfter, kind: "power.loss", injectAt: plan.HoldAfter, appliesTo: isMutation,
		appliesAtStart: isFsync,
	},
	{
		name: "disk.error", kind: "disk.error", injectAt: plan.HoldBefore,
		params: "percent: 100%", appliesTo: anyOp, appliesAtStart: anyOp,
	},
	{name: "disk.hang", kind: "disk.hang", injectAt: plan.HoldBefore, appliesTo: occursWhileServing},
	{
		name: "power.loss after, one node", kind: "power.loss", injectAt: plan.HoldAfter, appliesTo: isMutation,
		singleNode: true,
	},
	{name: "disk.delay", kind: "disk.delay", injectAt: plan.HoldBefore, params: "add: 150ms", appliesTo: isLoadFsync},
}

func (v faultVariant) isCrash() bool { return faultLengths[v.kind] == 0 }

// isSlow reports whether the fault lasts for a second or more.
func (v faultVariant) isSlow() bool { return v.singleNode || faultLengths[v.kind] >= time.Second }

func (v faultVariant) isTorn() bool { return v.kind == "disk.torn" }

// hasHitStore reports whether an event shows that the fault was verified and left the state that the variant is about.
// The probe of a torn write verifies it on a file of its own, even if no write of the store was torn.
func (v faultVariant) hasHitStore(e run.Event) bool {
	key := run.PartialWritesKey
	if v.name == tornToZeros {
		key = run.ZeroedFilesKey
	}
	files, _ := e.Measured[key].(float64)
	return search.IsFaultVerified(e) && (!v.isTorn() || files > 0)
}

// newFault returns the variant as a fault without a trigger. on selects the nodes.
func (v faultVariant) newFault(k Key, on string) search.Fault {
	f := search.Fault{Kind: v.kind, For: crashDowntime, Params: search.Params(v.params)}
	f.Params.SetAfter("", "on", on) // the selector comes first
	if v.singleNode {
		f.For = singleNodeDowntime
	}
	if v.isCrash() {
		f.Params.Set("restart", search.LengthPlaceholder)
	} else {
		f.For = faultLengths[v.kind]
		f.Params.Set("op", k.Op)
		f.Params.Set("file", strconv.Quote(k.File))
	}
	return f
}

// powerLoss is a power loss on all replicas. It uses the default model, which keeps the file names that common file
// systems keep.
var powerLoss = powerLossOn("all")

func powerLossOn(nodes string) search.Fault {
	params := search.Params("on: " + nodes + ", restart: {for}")
	return search.Fault{Kind: "power.loss", For: crashDowntime, Params: params}
}
