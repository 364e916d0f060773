package workload

import (
	"sync"
	"sync/atomic"

	"brownout/internal/history"
)

// A store may have room for the load's keys, but not for the canaries too. No reply says so in every protocol, so the
// evidence is that the store refuses each new key while it accepts each overwrite. The canaries then end, and the
// load's remaining keys move into theirs. That frees the room even if the client cannot delete.

// The evidence for a full store. Random errors rarely spare that many overwrites.
const (
	minRefusedInserts     = 4
	minAcceptedOverwrites = 30
)

// A roomTracker finds out whether a store is full, and then gives the load the keys of the canaries.
type roomTracker struct {
	canaries *canarySet
	held     keyBitmap // the load's keys that the store is known to hold
	isFull   atomic.Bool
	// hasRefusals is set while refusedInserts is not 0. It spares an ordinary write the lock.
	hasRefusals atomic.Bool

	mu sync.Mutex
	// These count the writes since the last one that a full store would have answered differently.
	refusedInserts, acceptedOverwrites int
	refusedOps                         []int64 // the IDs of the load's operations among refusedInserts

	aliases map[string]string // maps a key of the load to that of a canary
}

// noteLoadWrite records the outcome of a write of the load.
func (r *roomTracker) noteLoadWrite(write *history.Op) {
	isRemoval := write.Kind == history.Delete && write.Value == nil
	isRejectedSwap := write.Kind == history.CAS && write.Outcome == history.OK && !write.Swapped

	switch {
	case isRemoval:
		r.held.remove(write.Key)
	case isRejectedSwap || write.Aborted() || isCanary(write.Key):
	default:
		r.noteWrite(write, !r.held.has(write.Key))
		if write.Outcome == history.OK {
			r.held.add(write.Key)
		}
	}
}

// noteWrite weighs a write as evidence. isInsert is set if the store did not hold its key.
func (r *roomTracker) noteWrite(write *history.Op, isInsert bool) {
	isAccepted := write.Outcome == history.OK
	if r.isFull.Load() || (isAccepted && !r.hasRefusals.Load()) {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	switch {
	case isInsert && !isAccepted:
		r.refusedInserts++
		if write.Phase == "" {
			r.refusedOps = append(r.refusedOps, write.ID)
		}
	case !isInsert && isAccepted:
		r.acceptedOverwrites++
	default:
		r.refusedInserts = 0
		r.acceptedOverwrites = 0
		r.refusedOps = nil
	}
	r.hasRefusals.Store(r.refusedInserts > 0)

	// The last evidence is a refusal, because the inserts that failed in an outage are also followed by overwrites.
	isRefusal := isInsert && !isAccepted
	if isRefusal && r.refusedInserts >= minRefusedInserts && r.acceptedOverwrites >= minAcceptedOverwrites {
		r.aliases = map[string]string{}
		r.isFull.Store(true)
	}
}

// keyFor returns the key to which an operation on a key of the load goes.
func (r *roomTracker) keyFor(kind history.Kind, key string) string {
	if !r.isFull.Load() || isCanary(key) { // A retry has its key already.
		return key
	}

	r.mu.Lock()
	defer r.mu.Unlock()

	_, isDecided := r.aliases[key]
	if needsRoom := !kind.IsRead() && !r.held.has(key); needsRoom && !isDecided {
		r.aliases[key] = r.canaries.handOver()
	}
	if alias := r.aliases[key]; alias != "" {
		return alias
	}
	return key
}

// crowdedOut returns the IDs of the load's writes that a full store refused while canaries took up their room.
func (r *roomTracker) crowdedOut() []int64 {
	if !r.isFull.Load() || len(r.canaries.keysIn(canaryKept, canaryRewritable, canaryHandedOver)) == 0 {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return r.refusedOps
}
