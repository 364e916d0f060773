package workload

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/workload/catalog"
)

// A FailingRequest is a request that a store must serve after the load, because the load gives reason to doubt that.
type FailingRequest struct {
	Kind history.Kind
	Key  string
	// IsNewKey is set if the store does not hold the key, and so may have no room for it.
	IsNewKey bool
}

// FindFailingRequests returns the requests that were failing at the end of a load, one of each kind. Those for a new
// key come last. For a load with keys it returns no read, since the final reads test those.
func FindFailingRequests(load plan.Load, ops iter.Seq2[history.Op, error]) ([]FailingRequest, error) {
	isKeyed := load.Source().Keyed
	t := failureTracker{
		tracksKeys:    isKeyed && load.Kind == "",
		lastServedKey: map[history.Kind]string{},
		isHeld:        map[string]bool{},
		streaks:       map[FailingRequest]int{},
	}
	for op, err := range ops {
		if err != nil {
			return nil, err
		}
		if isOfLoad := op.Phase == "" || history.IsCanaryWrite(op.ID); isOfLoad && !(isKeyed && op.Kind.IsRead()) {
			t.add(&op)
		}
	}
	if !isKeyed {
		return t.worstOfEachKind(), nil
	}

	// The usual write is always tested, since the store may have stopped before the first one.
	var failing []FailingRequest
	for _, kind := range slices.DeleteFunc(catalog.ProbeKinds(load), history.Kind.IsRead) {
		failing = append(failing, FailingRequest{Kind: kind, Key: t.anyHeldKey()})
	}
	if t.tracksKeys { // The other workloads have requests, such as a compaction, that are no test of a write.
		failing = append(failing, t.worstOfEachKind()...)
	}
	return failing, nil
}

// A failureTracker finds the requests whose kind has worked, and whose last attempt did not.
type failureTracker struct {
	tracksKeys    bool // otherwise a success on any key shows that its kind works
	lastServedKey map[history.Kind]string
	streaks       map[FailingRequest]int // the failures since the last success

	isHeld map[string]bool // empty without tracksKeys
}

func (t *failureTracker) add(op *history.Op) {
	request := FailingRequest{Kind: op.Kind}
	if t.tracksKeys {
		request.Key = op.Key
	}

	if op.Outcome != history.OK {
		if t.lastServedKey[op.Kind] != "" && !op.Aborted() {
			t.streaks[request]++
		}
		return
	}

	delete(t.streaks, request)
	t.lastServedKey[op.Kind] = op.Key
	if hasWritten := op.Kind != history.CAS || op.Swapped; t.tracksKeys && hasWritten {
		t.isHeld[op.Key] = op.Value != nil
	}
}

// anyHeldKey returns the same key for the same history.
func (t *failureTracker) anyHeldKey() (first string) {
	for key, isHeld := range t.isHeld {
		if isHeld && (first == "" || key < first) {
			first = key
		}
	}
	return cmp.Or(first, catalog.FirstKey)
}

// worstOfEachKind returns for each kind the held key, and then the new key, with the most failures in a row.
func (t *failureTracker) worstOfEachKind() []FailingRequest {
	byLongestStreak := func(a, b FailingRequest) int {
		return cmp.Or(t.streaks[b]-t.streaks[a], cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key))
	}

	var onHeldKeys, onNewKeys []FailingRequest
	for _, request := range slices.SortedFunc(maps.Keys(t.streaks), byLongestStreak) {
		request.Key = cmp.Or(request.Key, t.lastServedKey[request.Kind])
		request.IsNewKey = t.tracksKeys && !t.isHeld[request.Key] && request.Kind != history.Delete

		list := &onHeldKeys
		if request.IsNewKey {
			list = &onNewKeys
		}
		if !slices.ContainsFunc(*list, func(r FailingRequest) bool { return r.Kind == request.Kind }) {
			*list = append(*list, request)
		}
	}
	return append(onHeldKeys, onNewKeys...)
}
