package checkers

import (
	"fmt"
	"slices"

	"brownout/checker"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// A store may refuse a matching condition now and then. Swaps count as having stopped if a run ends with this many
// failures in a row.
const (
	minFailedSwapsAfterFault = 3 // if no swap has succeeded since a fault
	minFailedSwaps           = 20
)

// A conditionTally decides whether a run has tested the store's conditional writes; see [payload.Condition]. A store
// that refuses every condition, or is never sent a false one, has a linearizable history whatever it does.
type conditionTally struct {
	events     []run.Event
	staleReads bool // a version that was just read may be outdated
	isSearch   bool // the run is one of many, and may be too short for a swap and a refusal

	isRecorded                 bool
	accepted, refused, unknown int
	ignored                    int // the accepted writes whose version was outdated

	// The remaining fields leave out the writes that create a key, which use another request.
	swaps, mismatches int
	lastSwapAt        int64
	failedSwaps       int // the swaps since then that should have succeeded
	unknownSwaps      int // those with an unknown outcome since the last put
	putsFail          bool
}

func (t *conditionTally) add(op *history.Op) {
	if op.Kind == history.Put {
		t.addPut(op.Served())
	}
	if op.Kind != history.CAS {
		return
	}

	condition := payload.ConditionOf(op)
	t.isRecorded = t.isRecorded || condition != ""
	switch condition {
	case payload.ConditionAccepted, payload.ConditionIgnored:
		t.accepted++
	case payload.ConditionRefused, payload.ConditionRefusedMatch:
		t.refused++
	case payload.ConditionUnknown:
		t.unknown++
	}

	if op.Expect != nil {
		t.addSwap(condition, op.Call)
	}
}

func (t *conditionTally) addSwap(condition payload.Condition, at int64) {
	switch condition {
	case payload.ConditionAccepted:
		t.swaps++
		t.lastSwapAt = at
		t.failedSwaps = 0
		t.unknownSwaps = 0
	case payload.ConditionIgnored:
		t.ignored++
	case payload.ConditionRefused:
		t.mismatches++
	case payload.ConditionRefusedMatch:
		t.failedSwaps++
	case payload.ConditionUnknown:
		t.unknownSwaps++
	}
}

// addPut counts the swaps with an unknown outcome as failed if the puts before and after them were served. An outage of
// all writes says nothing about conditions.
func (t *conditionTally) addPut(isServed bool) {
	if isServed && !t.putsFail {
		t.failedSwaps += t.unknownSwaps
	}
	t.unknownSwaps = 0
	t.putsFail = !isServed
}

// findings returns the check of the conditional writes, or nothing if the client has recorded none.
func (t *conditionTally) findings() []checker.Finding {
	if !t.isRecorded {
		return nil
	}

	f := checker.Finding{
		Name: "conditions", Verdict: checker.OK, Main: true,
		Evidence: checker.Evidence{N: t.accepted + t.refused, Unit: "replies"},
		Why:      fmt.Sprintf("conditional writes: %d accepted, %d refused, %d unknown", t.accepted, t.refused, t.unknown),
	}
	if missing := t.missingEvidence(); missing != "" {
		f.Verdict = checker.NotChecked
		f.Why += "; " + missing
		f.Main = !t.isSearch || t.ignored > 0 || t.haveSwapsStopped()
	}
	return []checker.Finding{f}
}

// missingEvidence returns why the run does not show that conditional writes work, or "".
func (t *conditionTally) missingEvidence() string {
	const checkVersion = "check the store, and that the client's cas sends the whole version"
	const sendMore = "lengthen the run, or use fewer keys"

	switch {
	case t.ignored > 0:
		return fmt.Sprintf("%d accepted writes had an outdated version of the preflight's key; %s", t.ignored, sendMore)
	case t.swaps == 0 && t.failedSwaps > 0:
		return "no cas replaced a value; " + checkVersion
	case t.accepted == 0:
		return "no cas found its expected value; " + sendMore
	case t.haveSwapsStopped():
		return fmt.Sprintf("no cas swapped after %s, in %d attempts; %s", quantity.TimeOffset(t.lastSwapAt),
			t.failedSwaps, checkVersion)
	case t.mismatches == 0:
		return "the store never refused an outdated version; " + sendMore
	}
	return ""
}

func (t *conditionTally) haveSwapsStopped() bool {
	events := t.events
	if end := slices.IndexFunc(events, func(e run.Event) bool { return e.Type == run.LoadEnded }); end >= 0 {
		events = events[:end]
	}

	disruptions := []run.EventType{run.FaultFired, run.ActionStarted, run.NodeExited}
	followsLastSwap := func(e run.Event) bool { return e.T >= t.lastSwapAt && slices.Contains(disruptions, e.Type) }
	if slices.ContainsFunc(events, followsLastSwap) {
		return t.failedSwaps >= minFailedSwapsAfterFault
	}
	return t.failedSwaps >= minFailedSwaps && !t.staleReads
}
