package crashtest

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/seed"
)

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
// first matching call. Once the point has passed, attempts trigger on a random call. busiestWrite is the store's most
// frequent write under load, and may be nil.
func (p crashPoint) newSlot(campaignSeed uint64, busiestWrite *Kind) slot {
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
	f.When, f.Wait = p.newTrigger(on)
	calls := min(k.Calls, maxCallNumber)
	// A store may repeat an operation within one snapshot, so even a rare operation under load gets later calls.
	if k.Phase == PhaseLoad {
		calls = max(calls, 2)
	}
	nth := 1
	if c.Passed > 0 && c.TriggerExpired == 0 {
		nth += r.IntN(calls)
	}
	if nth > 1 {
		f.When += fmt.Sprint(", nth: ", nth)
		f.Wait *= 2
	}
	if p.isTorn() && c.Passed > 0 {
		f.Params.Set("prefix", fmt.Sprintf("%d%%", 1+r.IntN(99)))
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
	switch {
	case p.faultVariant.kind == "disk.error":
		// A store may exit or refuse writes after a failed call. Its acknowledged writes must still survive a power
		// loss.
		restart := powerLossOn(allNodes)
		restart.At = search.LatestEnd(entries)
		entries = append(entries, restart)
	case p.isTorn() && busiestWrite != nil && busiestWrite.NonReplica == k.NonReplica:
		entries = append(entries, newSecondCrash(f, allNodes, busiestWrite))
	}
	return slot{crashPoint: p, entries: entries, mainIndex: main, nthCall: nth}
}

// newTrigger returns the fields and the timeout of a trigger for the point's first matching call on the given nodes.
func (p crashPoint) newTrigger(on string) (when string, timeout time.Duration) {
	k := p.kind
	when = fmt.Sprintf("%s, hold: %s", k.triggerFields(on), p.injectAt)
	timeout = k.Wait
	if p.attemptCounts().TriggerExpired > 0 {
		timeout = max(min(3*k.Wait, maxTriggerWait), k.Wait)
	}
	if p.isTorn() && isTearable(k) {
		when += ", tearable: true"
		if k.Phase == PhaseLoad {
			timeout = max(roundUpCoarsely(time.Duration(float64(timeout)/k.TearableShare)), timeout)
		}
	}
	if p.isDelayed {
		// Crash well before the next such operation, which may make up for what this one has left undone.
		const minDelay, maxDelay = 50 * time.Millisecond, 400 * time.Millisecond
		delay := min(max(k.Wait/time.Duration(20*k.Calls), minDelay), maxDelay).Round(minDelay)
		when += ", delay: " + quantity.Duration(delay)
		timeout += delay
	}
	return when, timeout
}

// triggerFields returns the fields of a trigger that select the file operation on the given nodes.
func (k Key) triggerFields(on string) string {
	return fmt.Sprintf("on: %s, op: %s, file: %s, previous: %s", on, k.Op, strconv.Quote(k.File), k.PreviousOp)
}

// newSecondCrash returns a power loss that follows the recovery from a torn write, once the store has made a few more
// writes. A recovery that leaves the partial record in place loses those writes only in the next recovery.
func newSecondCrash(torn search.Fault, on string, write *Kind) search.Fault {
	const minWrites, maxWrites = 4, 10
	f := powerLossOn(on)
	f.At = torn.At
	f.ArmAfterPrevious = true
	f.When = fmt.Sprint(write.triggerFields(on), ", nth: ", min(max(write.Calls, minWrites), maxWrites))
	f.Wait = torn.Wait + maxTriggerWait/2
	return f
}
