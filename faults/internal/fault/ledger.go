package fault

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/internal/clock"
)

// A RequestLedger combines concurrent faults on the same place. A place is identified by a key of type K, such as a
// node or a link. The ledger stores each fault's request, a value of type V, and applies the combination of all
// requests. Healing one fault therefore leaves the others active, and no state is ever read back from the kernel.
//
// mu guards the fields below it and is held during Apply. The changes of a place therefore reach the kernel in the
// order of the entries, and Apply must not call the ledger. If Apply fails, the entries of its place stay as they were.
type RequestLedger[K comparable, V any] struct {
	// Apply applies the combination of all requests for one node or link. It gets the requests oldest first. If there
	// are none, it must remove the fault.
	Apply ApplyFunc[K, V]

	mu      sync.Mutex
	entries map[K][]ledgerEntry[V]
	Past    map[K]*Timeline[V]
	lastID  int
}

// An ApplyFunc applies the combination of all active fault requests to one node or link; see [RequestLedger.Apply].
type ApplyFunc[K, V any] = func(context.Context, K, []V) error

// ApplyTimeout is the timeout for applying one change of a fault, which normally takes a millisecond.
const ApplyTimeout = 5 * time.Second

const lockPollInterval = 2 * time.Millisecond

// A ledgerEntry is the request of the fault with this id.
type ledgerEntry[V any] struct {
	id      int
	owner   Owner
	request V
}

// ID returns a new id for a fault's requests.
func (l *RequestLedger[K, V]) ID() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastID++
	return l.lastID
}

// set adds or replaces the request of fault id at all places. On error, it restores the previous requests.
func (l *RequestLedger[K, V]) set(ctx context.Context, id int, places []K, v V) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	// Ignore cancellation from here on: a partly applied change is worse than a late one.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ApplyTimeout)
	defer cancel()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.entries == nil {
		l.entries = map[K][]ledgerEntry[V]{}
	}
	before := map[K][]ledgerEntry[V]{}
	for _, k := range places {
		before[k] = l.entries[k]
		updated := slices.Clone(before[k])
		if i := slices.IndexFunc(updated, func(e ledgerEntry[V]) bool { return e.id == id }); i >= 0 {
			updated[i].request = v
		} else {
			updated = append(updated, ledgerEntry[V]{id, OwnerOf(ctx), v})
		}
		l.entries[k] = updated
		if err := l.applyAndRecord(ctx, k); err != nil {
			rollbackCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), ApplyTimeout)
			defer cancel()
			for k, previous := range before {
				l.entries[k] = previous
				_ = l.applyAndRecord(rollbackCtx, k) // best effort; the first error is the one to report
			}
			return err
		}
	}
	return nil
}

// remove deletes the request of fault id from all places. It continues after an error and returns the first one. A
// place that failed keeps the request, so that the next remove retries it.
func (l *RequestLedger[K, V]) remove(ctx context.Context, id int, places []K) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	var firstErr error
	for _, k := range places {
		previous := l.entries[k]
		i := slices.IndexFunc(previous, func(e ledgerEntry[V]) bool { return e.id == id })
		if i < 0 {
			continue
		}
		l.entries[k] = slices.Delete(slices.Clone(previous), i, i+1)
		if err := l.applyAndRecord(ctx, k); err != nil {
			l.entries[k] = previous
			if firstErr == nil {
				firstErr = err
			}
		}
	}
	return firstErr
}

// Again applies the active requests for the node or link k again, for example after a node has restarted. It does
// nothing if there are none.
func (l *RequestLedger[K, V]) Again(ctx context.Context, k K) error {
	for !l.mu.TryLock() { // poll, so that ctx can end the wait while a slow Apply holds the lock
		if !clock.Sleep(ctx, lockPollInterval) {
			return ctx.Err()
		}
	}
	defer l.mu.Unlock()
	if len(l.entries[k]) == 0 {
		return nil
	}
	return l.applyAndRecord(ctx, k)
}

// ApplyCurrentState calls Apply with the current requests for each of the places, even for a place that has no
// requests.
func (l *RequestLedger[K, V]) ApplyCurrentState(ctx context.Context, places []K) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, k := range places {
		if err := l.applyAndRecord(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// View calls read with the requests for k, which stay as they are until it returns. own is the index of the owner's
// request, or -1.
func (l *RequestLedger[K, V]) View(k K, owner Owner, read func(requests []V, own int)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	read(l.requestsFor(k), slices.IndexFunc(l.entries[k], func(e ledgerEntry[V]) bool { return e.owner == owner }))
}

func (l *RequestLedger[K, V]) requestsFor(k K) []V {
	requests := make([]V, len(l.entries[k]))
	for i, e := range l.entries[k] {
		requests[i] = e.request
	}
	return requests
}

// HasFault reports whether the node or link k has an active fault.
func (l *RequestLedger[K, V]) HasFault(k K) bool { return l.NumFaults(k) > 0 }

// NumFaults returns the number of active faults on the node or link k.
func (l *RequestLedger[K, V]) NumFaults(k K) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.entries[k])
}

// HasOtherFaults reports whether a fault is gone from the node or link k while other faults remain there. A meter must
// not expect k to be healthy in that case. countBefore is the number of faults that k had before the healed fault was
// injected.
func (l *RequestLedger[K, V]) HasOtherFaults(k K, countBefore int) bool {
	n := l.NumFaults(k)
	return n > 0 && n <= countBefore
}

// HasAtMostOneFault reports whether the node or link k has at most one active fault.
func (l *RequestLedger[K, V]) HasAtMostOneFault(k K) bool { return l.NumFaults(k) <= 1 }

// applyAndRecord calls Apply with the current requests for k, and adds the change to k's timeline. The caller holds
// l.mu.
func (l *RequestLedger[K, V]) applyAndRecord(ctx context.Context, k K) error {
	vs := l.requestsFor(k)
	if err := l.Apply(ctx, k, vs); err != nil {
		return err
	}
	if l.Past == nil {
		l.Past = map[K]*Timeline[V]{}
	}
	if l.Past[k] == nil {
		l.Past[k] = &Timeline[V]{}
	}
	l.Past[k].add(Change[V]{time.Now(), vs})
	return nil
}

// Timeline returns a copy of the history of fault requests for the node or link k.
func (l *RequestLedger[K, V]) Timeline(k K) Timeline[V] {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Past[k] == nil {
		return Timeline[V]{}
	}
	return l.Past[k].clone()
}

// A ledgerInjection is the [Injection] of one fault in a [RequestLedger]. Every mechanism whose faults can be combined
// uses it.
type ledgerInjection[K comparable, V any] struct {
	ledger    *RequestLedger[K, V]
	id        int
	places    []K
	toRequest func(Dose) (V, error)
}

// Inject converts d to a request with toRequest, and applies that request to the places. The returned Injection changes
// and heals it.
func (l *RequestLedger[K, V]) Inject(
	ctx context.Context, places []K, d Dose, toRequest func(Dose) (V, error),
) (Injection, error) {
	p := l.NewInjection(places, toRequest)
	if err := p.Set(ctx, d); err != nil {
		return nil, err
	}
	return p, nil
}

// NewInjection returns an Injection for the places that is inactive until its Set method is called.
func (l *RequestLedger[K, V]) NewInjection(places []K, toRequest func(Dose) (V, error)) *ledgerInjection[K, V] {
	return &ledgerInjection[K, V]{ledger: l, id: l.ID(), places: places, toRequest: toRequest}
}

func (i *ledgerInjection[K, V]) Set(ctx context.Context, d Dose) error {
	v, err := i.toRequest(d)
	if err != nil {
		return err
	}
	return i.ledger.set(ctx, i.id, i.places, v)
}

func (i *ledgerInjection[K, V]) Heal(ctx context.Context) error {
	return i.ledger.remove(ctx, i.id, i.places)
}

// Pulse injects the fault once: it applies d, calls onStart, waits for the duration in the parameter "length" of d, and
// heals the fault.
func (i *ledgerInjection[K, V]) Pulse(ctx context.Context, d Dose, onStart func()) error {
	if err := i.Set(ctx, d); err != nil {
		return err
	}
	onStart()
	clock.Sleep(ctx, d.Duration("length"))
	return i.Heal(context.WithoutCancel(ctx))
}
