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
	rereadEvery  = 200 * time.Millisecond // a key that is behind
	mostVersions = 1024                   // of a key; forgetting one can only make a read look old
)

// versions tracks which writes of each key can be its latest, for a store whose reads may be stale.
//
// There, an audit read of an old value proves nothing, and the key is behind until a read returns a latest one. Its
// writes go to a spare key meanwhile, so they neither wait nor hide a loss. If the write is lost, the key stays behind
// and the final read proves it.
//
// A nil pointer takes every read for current.
type versions struct {
	mu   sync.Mutex
	keys map[string]*keyVersions
}

type keyVersions struct {
	latest []version // every write that did not fail and that no acknowledged write has certainly replaced
	acked  int64     // when the last acknowledgement arrived
	behind bool
	read   time.Duration // when last, while behind
}

type version struct {
	value string // "" for the absent key
	by    int64  // it had taken effect by then
}

// key requires v.mu.
func (v *versions) key(name string) *keyVersions {
	k := v.keys[name]
	if k == nil {
		k = &keyVersions{latest: []version{{by: math.MinInt64}}, acked: math.MinInt64}
		v.keys[name] = k
	}
	return k
}

// find returns the index of the write that made a value, or -1. That of "v1+a2" is the append of "+a2".
func (k *keyVersions) find(value *string) int {
	var last string
	if value != nil {
		last = (*value)[max(0, strings.LastIndexByte(*value, '+')):]
	}
	return slices.IndexFunc(k.latest, func(x version) bool { return x.value == last })
}

// begin notes a write that is about to be sent.
func (v *versions) begin(key, value string) {
	if v == nil || value == "" {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.key(key)
	k.latest = append(k.latest[max(0, len(k.latest)-mostVersions):], version{value, math.MaxInt64})
}

// ended takes the outcome of an operation.
func (v *versions) ended(op *history.Op) {
	if v == nil || op.Outcome == history.Unknown {
		return
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.keys[op.Key]
	if k == nil {
		return
	}
	k.saw(op.Result, op.Return)
	switch {
	case op.Value == nil:
	case op.Outcome == history.Fail || op.Kind == history.CAS && !op.Swapped:
		k.latest = slices.DeleteFunc(k.latest, func(x version) bool { return x.value == *op.Value })
	default:
		k.saw(op.Value, op.Return)
		k.latest = slices.DeleteFunc(k.latest, func(x version) bool { return x.by < op.Call })
		k.acked = max(k.acked, op.Return)
	}
}

// saw notes that a value existed by a time, and reports whether it can be the latest.
func (k *keyVersions) saw(value *string, by int64) bool {
	i := k.find(value)
	if i >= 0 {
		k.latest[i].by = min(k.latest[i].by, by)
	}
	return i >= 0
}

// current reports whether a completed read returned a latest value, and updates whether the key is behind.
func (v *versions) current(read *history.Op) bool {
	if v == nil {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.key(read.Key)
	current := k.saw(read.Result, read.Return)
	k.behind = !current && k.acked < read.Call // else the value may have been replaced during the read
	k.read = time.Duration(read.Return)
	return current
}

func (v *versions) behind(key string) bool {
	if v == nil {
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.key(key).behind
}

// rereadDue is false for a key that is behind and was read recently.
func (v *versions) rereadDue(key string, now time.Duration) bool {
	if v == nil {
		return true
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	k := v.key(key)
	return !k.behind || now-k.read >= rereadEvery
}
