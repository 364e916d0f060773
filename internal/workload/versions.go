package workload

import (
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/history"
)

const (
	rereadInterval = 200 * time.Millisecond // minimum time between audit reads of a stale key
	// maxVersions limits the versions kept for each key. Dropping a version is safe: at worst, a read of the latest
	// value is treated as stale.
	maxVersions = 1024
)

// A versionTracker tracks which writes may have produced the latest value of each key. It is used for stores whose
// reads may be stale, where a read of an old value does not prove that a write was lost.
//
// After such a read, the key counts as stale until a read returns a value that may be the latest. Meanwhile the key's
// writes go to a spare key, so that they neither wait nor hide a loss. If a write was really lost, the key stays stale
// and the final read proves the loss.
//
// A nil pointer treats every read as current.
type versionTracker struct {
	mu   sync.Mutex
	keys map[string]*keyVersions
}

// keyVersions is the state of one key in a [versionTracker].
type keyVersions struct {
	latest  []version // the writes that may be the latest: they did not fail and were not certainly overwritten
	lastAck int64     // time of the last acknowledgement
	// stale is true if the latest read returned an outdated value.
	stale    bool
	lastRead time.Duration // time of the last read; used while the key is stale
}

// add records a version that may become the latest.
func (k *keyVersions) add(x version) {
	k.latest = append(k.latest[max(0, len(k.latest)-maxVersions):], x)
}

// A version is one write of a key.
type version struct {
	value     string // "" for the absent key
	appliedBy int64  // a time by which the write had taken effect; MaxInt64 if unknown
	sentAfter int64  // the write overwrites the versions that were applied by this time; unused for the absent key
}

// versionsOf returns the state of a key, and creates it if necessary. The caller must hold v.mu.
func (v *versionTracker) versionsOf(name string) *keyVersions {
	k := v.keys[name]
	if k == nil {
		k = &keyVersions{latest: []version{{appliedBy: math.MinInt64}}, lastAck: math.MinInt64}
		v.keys[name] = k
	}
	return k
}

// indexOfValue returns the index in versions of the write that produced a value, or -1. A value such as "v1+a2" was
// produced by its last append, "+a2".
func indexOfValue(versions []version, value *string) int {
	var last string
	if value != nil {
		last = (*value)[max(0, strings.LastIndexByte(*value, '+')):]
	}
	return slices.IndexFunc(versions, func(x version) bool { return x.value == last })
}

// begin registers a write that is about to be sent.
func (v *versionTracker) begin(key, value string) {
	if v == nil || value == "" {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.versionsOf(key)

	write := version{value: value, appliedBy: math.MaxInt64, sentAfter: math.MinInt64}
	for _, earlier := range k.latest {
		if earlier.appliedBy != math.MaxInt64 {
			write.sentAfter = max(write.sentAfter, earlier.appliedBy)
		}
	}
	k.add(write)
}

// noteOutcome updates the versions of a key with the outcome of an operation.
func (v *versionTracker) noteOutcome(op *history.Op) {
	if v != nil && op.Kind == history.Delete && op.Value == nil {
		v.noteRemoval(op)
		return
	}
	if v == nil || op.Outcome == history.Unknown {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.keys[op.Key]
	if k == nil {
		return
	}
	k.observe(op.Result, op.Return)
	switch {
	case op.Value == nil:
	case op.Outcome == history.Fail || (op.Kind == history.CAS && !op.Swapped):
		k.latest = slices.DeleteFunc(k.latest, func(x version) bool { return x.value == *op.Value })
	default:
		k.observe(op.Value, op.Return)
		k.latest = slices.DeleteFunc(k.latest, func(x version) bool { return x.appliedBy < op.Call })
		k.lastAck = max(k.lastAck, op.Return)
	}
}

// noteRemoval updates the versions of a key with the outcome of a delete that leaves the key absent.
func (v *versionTracker) noteRemoval(op *history.Op) {
	if op.Outcome == history.Fail {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.versionsOf(op.Key)
	absent := version{appliedBy: math.MaxInt64}
	if op.Outcome == history.OK {
		absent.appliedBy = op.Return
		k.latest = slices.DeleteFunc(k.latest, func(x version) bool { return x.appliedBy < op.Call })
		k.lastAck = max(k.lastAck, op.Return)
	}
	k.add(absent)
}

// observe records that the key had a value no later than the time seenAt. It reports whether that value may be the
// key's latest.
func (k *keyVersions) observe(value *string, seenAt int64) bool {
	i := indexOfValue(k.latest, value)
	if i < 0 {
		return false
	}
	k.latest[i].appliedBy = min(k.latest[i].appliedBy, seenAt)

	// Even if the write was never acknowledged, the values before it are now outdated.
	seen := k.latest[i]
	if seen.value != "" {
		k.latest = slices.DeleteFunc(k.latest, func(x version) bool { return x != seen && x.appliedBy <= seen.sentAfter })
	}
	return true
}

// isCurrent reports whether a completed read returned a value that may be the key's latest. It also updates whether the
// key counts as stale.
func (v *versionTracker) isCurrent(read *history.Op) bool {
	if v == nil {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.versionsOf(read.Key)
	current := k.observe(read.Result, read.Return)
	// A write that was acknowledged during the read may have replaced the value, so the key is not stale in that case.
	k.stale = !current && k.lastAck < read.Call
	k.lastRead = time.Duration(read.Return)
	return current
}

func (v *versionTracker) isStale(key string) bool {
	if v == nil {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.versionsOf(key).stale
}

// staleKeys returns the keys whose latest read returned an outdated value, in order.
func (v *versionTracker) staleKeys() (keys []string) {
	if v == nil {
		return nil
	}
	v.mu.Lock()
	defer v.mu.Unlock()

	for name, k := range v.keys {
		if k.stale {
			keys = append(keys, name)
		}
	}
	slices.Sort(keys)
	return keys
}

// rereadDue reports whether an audit read of the key may be sent now. It returns false for a stale key that was read
// within rereadInterval.
func (v *versionTracker) rereadDue(key string, now time.Duration) bool {
	if v == nil {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.versionsOf(key)
	return !k.stale || now-k.lastRead >= rereadInterval
}
