package kvapi

import (
	"sync"
	"time"
)

const (
	maxObservedKeys = 1 << 20
	maxWordings     = 1000
	// maxServingGap is the longest time between two successes in which a node is taken to have served.
	maxServingGap = time.Second
)

// observations holds what the clients of a load have seen of the store. It is safe for concurrent use.
type observations struct {
	mu       sync.Mutex
	keys     map[string]keyState
	serving  map[string]servingPeriod // by address
	wordings map[string]bool          // of the replies whose writes were then found
}

// A keyState is what is known about a key.
type keyState struct {
	mayExist bool
	// sightings counts the replies that showed a value. It reveals whether one arrived during a request.
	sightings       int
	readVersion     string // the version that the latest read returned
	outdatedVersion string // a version that an acknowledged write has replaced
}

// A servingPeriod is the time in which a node has acknowledged writes or returned values, without a failure or a long
// gap.
type servingPeriod struct{ first, last time.Time }

func newObservations() *observations {
	return &observations{keys: map[string]keyState{}, serving: map[string]servingPeriod{}, wordings: map[string]bool{}}
}

func (o *observations) key(name string) keyState {
	o.mu.Lock()
	defer o.mu.Unlock()

	k, isKnown := o.keys[name]
	if !isKnown && len(o.keys) == maxObservedKeys {
		k.mayExist = true
	}
	return k
}

// noteKey records the result of a step. before is the key's state from before the step was sent.
func (o *observations) noteKey(s step, before keyState, r result) {
	o.mu.Lock()
	defer o.mu.Unlock()

	k, isKnown := o.keys[s.key]
	if !isKnown && (r.class != classOK || len(o.keys) == maxObservedKeys) {
		return
	}

	// A read that finds the key absent may be stale, so only a delete clears mayExist.
	if s.name == stepDelete {
		isRemoved := r.isAcknowledgement(s) && k.sightings == before.sightings
		k.mayExist = k.mayExist && !isRemoved
	} else if r.class == classOK {
		k.mayExist = true
		k.sightings++
	}

	if r.class == classOK && s.name == stepGet {
		k.readVersion = r.version
	} else if r.class == classOK && before.readVersion != "" {
		k.outdatedVersion = before.readVersion
	}
	o.keys[s.key] = k
}

// noteNode records what the result of a step shows about the node at addr.
func (o *observations) noteNode(addr string, s step, r result) {
	if !r.isRead() && !r.isConditionRefused() {
		o.noteOutage(addr)
	}
	if r.class != classOK || (s.name == stepGet && !startsLikeValue(r.value)) {
		return
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	now := time.Now()
	period := o.serving[addr]
	if now.Sub(period.last) > maxServingGap {
		period.first = now
	}
	period.last = now
	o.serving[addr] = period
}

func (o *observations) noteOutage(addr string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.serving, addr)
}

// wasServingAt reports whether a node served both before and after t, and had no failure in between.
func (o *observations) wasServingAt(addr string, t time.Time) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	period := o.serving[addr]
	return period.first.Before(t) && !period.last.Before(t)
}

func (o *observations) hasWording(wording string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.wordings[wording]
}

func (o *observations) addWording(wording string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.wordings) == maxWordings {
		clear(o.wordings)
	}
	o.wordings[wording] = true
}
