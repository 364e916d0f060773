package crashtest

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/seed"
)

// A faultVariant is one way to disrupt a kind of file operation, such as a power loss just after the call.
type faultVariant struct {
	name string
	kind string
	// injectAt is plan.HoldBefore or plan.HoldAfter. It selects whether the fault is injected before or after the
	// system call takes effect.
	injectAt  string
	params    string // the fault's parameters except "on"; a disk fault also gets the operation and the file
	appliesTo func(Key) bool
	// singleNode injects the fault only on the node that performs the operation. Otherwise it hits all nodes, since a
	// quorum hides one node's loss.
	singleNode bool
	// appliesAtStart further restricts appliesTo during the nodes' first start, where each crash point costs a whole
	// run. If it is nil, the variant is not used during the first start.
	appliesAtStart func(Key) bool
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
	"disk.delay": 2 * time.Second, // long enough for several rounds of slow commits
	"disk.error": 300 * time.Millisecond,
}

func anyOp(Key) bool                { return true }
func isMutation(k Key) bool         { return k.Op != "read" && k.Op != "open" }
func isFsync(k Key) bool            { return k.Op == "fsync" }
func isWrite(k Key) bool            { return k.Op == "write" }
func occursWhileServing(k Key) bool { return k.Phase == PhaseLoad || k.Phase == PhaseAction }

func isLoadFsync(k Key) bool { return isFsync(k) && k.Phase == PhaseLoad }

// isVisibleAfterKill reports whether an operation changes the files that a process finds after it was killed.
func isVisibleAfterKill(k Key) bool { return isMutation(k) && k.Op != "fsync" }

// canPersist reports whether an operation can change the data that survive a power loss. A write can do so with O_SYNC.
func canPersist(k Key) bool { return k.Op == "fsync" || k.Op == "write" }

// Names of the fault variants that may leave the same disk contents; see [milderVariants].
const (
	strictPowerLossAfter  = "power.loss after, names: synced"
	defaultPowerLossAfter = "power.loss after"
	killAfter             = "process.kill after"
)

var faultVariants = []faultVariant{
	{
		name: strictPowerLossAfter, kind: "power.loss", injectAt: plan.HoldAfter,
		params: "names: synced", appliesTo: isMutation,
	},
	{name: "disk.hang", kind: "disk.hang", injectAt: plan.HoldBefore, appliesTo: occursWhileServing},
	{name: "power.loss before", kind: "power.loss", injectAt: plan.HoldBefore, appliesTo: canPersist},
	{
		name: "disk.error", kind: "disk.error", injectAt: plan.HoldBefore,
		params: "percent: 100%", appliesTo: anyOp, appliesAtStart: isMutation,
	},
	{
		name: defaultPowerLossAfter, kind: "power.loss", injectAt: plan.HoldAfter, appliesTo: isMutation,
		appliesAtStart: isFsync,
	},
	{
		name: killAfter, kind: "process.kill", injectAt: plan.HoldAfter, appliesTo: isVisibleAfterKill,
		appliesAtStart: isVisibleAfterKill,
	},
	{name: "disk.torn after", kind: "disk.torn", injectAt: plan.HoldAfter, appliesTo: isWrite},
	{
		name: "power.loss after, one node", kind: "power.loss", injectAt: plan.HoldAfter, appliesTo: isMutation,
		singleNode: true,
	},
	{name: "disk.delay", kind: "disk.delay", injectAt: plan.HoldBefore, params: "add: 150ms", appliesTo: isLoadFsync},
}

func (v faultVariant) isCrash() bool { return faultLengths[v.kind] == 0 }

// newFault returns the variant as a fault without a trigger. on selects the nodes.
func (v faultVariant) newFault(k Key, on string) search.Fault {
	f := search.Fault{Kind: v.kind, For: crashDowntime, Params: "on: " + on}
	if v.params != "" {
		f.Params += ", " + v.params
	}
	if v.singleNode {
		f.For = singleNodeDowntime
	}
	if v.isCrash() {
		f.Params += ", restart: {for}"
	} else {
		f.For = faultLengths[v.kind]
		f.Params += fmt.Sprintf(", op: %s, file: %s", k.Op, strconv.Quote(k.File))
	}
	return f
}

// powerLoss is a power loss on all replicas. It uses the default model, which keeps the file names that common file
// systems keep.
var powerLoss = powerLossOn("all")

func powerLossOn(nodes string) search.Fault {
	return search.Fault{Kind: "power.loss", For: crashDowntime, Params: "on: " + nodes + ", restart: {for}"}
}

// A crashPoint is one fault variant injected at one kind of file operation.
type crashPoint struct {
	kind *Kind
	faultVariant
}

func (p crashPoint) String() string {
	return fmt.Sprintf("%s at %s, in %s", p.name, p.kind.Key, p.kind.Phase)
}

func (p crashPoint) inFirstStart() bool { return p.kind.Phase == PhaseFirstStart }

func (p crashPoint) attemptCounts() AttemptCounts { return p.kind.Points[p.name] }

func (p crashPoint) add(c AttemptCounts) { p.kind.Points[p.name] = p.attemptCounts().plus(c) }

// shardHash returns the number that assigns the crash point to a shard. It does not depend on the other kinds of file
// operation, which may differ between hosts.
func (p crashPoint) shardHash() int {
	h := fnv.New32a()
	fmt.Fprint(h, p)
	return int(h.Sum32() >> 8)
}

// maxMisses is how often a crash point's trigger may expire, or its fault go unverified, before the crashtest gives up
// on the point. Each attempt that passed allows one more miss.
const maxMisses = 2

// isWorthAttempting reports whether another attempt at the crash point may give new information.
func (p crashPoint) isWorthAttempting() bool {
	c := p.attemptCounts()
	return c.Failed == 0 && c.TriggerExpired+c.Unverified < maxMisses+c.Passed &&
		cmp.Or(p.kind.onlyVariantToRetry(), p.name) == p.name
}

// onlyVariantToRetry limits the attempts on a file operation whose triggers have all expired. It returns the name of
// the one fault variant that may still be tried, or "" if all variants may be tried.
func (k *Kind) onlyVariantToRetry() string {
	i := slices.IndexFunc(faultVariants, func(v faultVariant) bool { return k.Points[v.name].TriggerExpired > 0 })
	if !k.neverFired() || i < 0 {
		return ""
	}
	return faultVariants[i].name
}

// newSlot returns the part of a timeline for the next attempt at the crash point. The first attempt triggers on the
// first matching call. Once the point has passed, attempts trigger on a random call.
func (p crashPoint) newSlot(campaignSeed uint64) slot {
	k, c := p.kind, p.attemptCounts()
	r := seed.Stream(campaignSeed, fmt.Sprint("crashtest ", p, c.attempts()))
	allNodes := "all"
	if k.NonReplica {
		allNodes = strconv.Quote(strings.Join(k.Nodes, ","))
	}
	on := allNodes
	if p.singleNode || (c.Passed%2 == 1 && !p.isCrash()) {
		on = k.Nodes[r.IntN(len(k.Nodes))]
	}
	f := p.newFault(k.Key, on)
	f.When = fmt.Sprintf("on: %s, op: %s, file: %s, previous: %s, hold: %s",
		on, k.Op, strconv.Quote(k.File), k.PreviousOp, p.injectAt)
	if nth := 1 + r.IntN(min(k.Calls, maxCallNumber)); c.Passed > 0 && c.TriggerExpired == 0 && nth > 1 {
		f.When += fmt.Sprint(", nth: ", nth)
	}
	f.Wait = k.Wait
	if c.TriggerExpired > 0 {
		f.Wait = min(3*k.Wait, maxTriggerWait)
	}
	entries := slices.Clone(k.Setup)
	main := len(entries)
	switch k.Phase {
	case PhaseRecovery:
		f.At = entries[main-1].At
		f.ArmAfterPrevious = true
	case PhaseAction:
		last := entries[main-1]
		f.At = last.At
		// The trigger has expired before, so run the action twice. The operation may occur only if an earlier action
		// has left files.
		if k.totalCount().TriggerExpired > 0 && slices.Contains(maintenanceActions, last.Kind) {
			last.At += last.For
			entries = append(entries, last)
			main++
		}
	case PhaseFirstStart:
		f.At = wipeTime
	}
	entries = append(entries, f)
	if p.faultVariant.kind == "disk.error" {
		// A store may exit or refuse writes after a failed call. Its acknowledged writes must still survive a power
		// loss.
		restart := powerLossOn(allNodes)
		restart.At = search.LatestEnd(entries)
		entries = append(entries, restart)
	}
	return slot{p, entries, main}
}

// opsByPriority orders file operations by how much state a crash at each can expose. Operations that commit data come
// first.
var opsByPriority = []string{
	"fsync", "rename", "unlink", "write", "truncate", "create", "link", "fallocate", "mkdir", "rmdir", "open", "read",
}

// orderForVariety sorts kinds of file operation so that neighbours differ: the first kind of each file comes before the
// second kind of any file, and the phases alternate.
func orderForVariety(kinds []*Kind) []*Kind {
	kinds = slices.SortedFunc(slices.Values(kinds), func(a, b *Kind) int {
		return cmp.Or(cmp.Compare(slices.Index(opsByPriority, a.Op), slices.Index(opsByPriority, b.Op)),
			cmp.Compare(a.File, b.File), cmp.Compare(a.PreviousOp, b.PreviousOp),
			cmp.Compare(slices.Index(phases, a.Phase), slices.Index(phases, b.Phase)))
	})
	interleave(kinds, func(k *Kind) string { return string(k.Phase) + path.Base(k.File) })
	interleave(kinds, func(k *Kind) string { return string(k.Phase) })
	return kinds
}

// interleave reorders kinds round-robin by their groups.
func interleave(kinds []*Kind, group func(*Kind) string) {
	seen := map[string]int{}
	round := map[*Kind]int{}
	for _, k := range kinds {
		round[k] = seen[group(k)]
		seen[group(k)]++
	}
	slices.SortStableFunc(kinds, func(a, b *Kind) int { return cmp.Compare(round[a], round[b]) })
}

// busiestFsync returns the most frequent fsync under load, which acknowledged writes depend on. It returns nil if there
// is none.
func busiestFsync(kinds []*Kind) (busiest *Kind) {
	rate := func(k *Kind) float64 { return float64(k.Calls) / k.Wait.Seconds() }
	for _, k := range kinds {
		if isLoadFsync(k.Key) && (busiest == nil || rate(k) > rate(busiest)) {
			busiest = k
		}
	}
	return busiest
}

// firstPass returns the pass of [prioritizedPoints] in which the first crash point of this kind of file operation is
// tried. The longer its trigger waits, the later the pass. A trigger in a recovery adds no waiting time.
func (k *Kind) firstPass() int {
	const waitPerPass = 4 * time.Second
	if k.Phase == PhaseRecovery {
		return 0
	}
	return int(k.Wait / waitPerPass)
}

// prioritizedPoints returns the crash points that are worth attempting, those with the fewest attempts first.
//
// The order consists of passes. Each pass tries every kind of file operation once, and successive kinds of a phase
// begin with successive fault variants, so that even a short crashtest covers all phases, files and variants. All
// variants of the [busiestFsync] come first. A rare operation begins in a later pass, since its trigger waits long.
func prioritizedPoints(kinds []*Kind, variants []faultVariant) []crashPoint {
	var all []crashPoint
	pass := map[*Kind]map[string]int{}
	first := map[Phase]int{}
	commit := busiestFsync(kinds)
	for _, k := range orderForVariety(kinds) {
		pass[k] = map[string]int{}
		from := first[k.Phase]
		for i := range variants {
			p := crashPoint{k, variants[(from+i)%len(variants)]}
			if _, own := k.Points[p.name]; !own {
				continue
			}
			if len(pass[k]) == 0 {
				first[k.Phase] = from + i + 1
			}
			pass[k][p.name] = len(pass[k]) + k.firstPass()
			if p.isWorthAttempting() {
				all = append(all, p)
			}
			if k == commit {
				pass[k][p.name] = -1
			}
		}
	}
	slices.SortStableFunc(all, func(a, b crashPoint) int {
		return cmp.Or(cmp.Compare(a.attemptCounts().attempts(), b.attemptCounts().attempts()),
			cmp.Compare(pass[a.kind][a.name], pass[b.kind][b.name]))
	})
	return all
}
