package crashtest

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// Some candidate must have the nodes down at the time when the disk error ended in the failed run.
func TestReproductionTriesCrashingNodesJustBeforeTheDiskErrorEnds(t *testing.T) {
	isDiskError := func(v faultVariant) bool { return v.kind == "disk.error" }
	failedCall := faultVariants[slices.IndexFunc(faultVariants, isDiskError)]
	k := &Kind{Key: Key{PhaseLoad, "fsync", "log", "write"}, Nodes: []string{"n1"}, Calls: 1, Wait: 4 * time.Second}
	b := newBatch(search.Case{}, []slot{crashPoint{k, failedCall}.newSlot(1, nil)}, time.Second)
	const healed = 400 * time.Millisecond
	o := search.RunResult{Events: []run.Event{{T: int64(b.slotStarts[0] + healed), Type: run.FaultHealed, Fault: "f1"}}}
	if all := b.reproductionCandidates(0, o); !slices.ContainsFunc(all[1:], func(slots []slot) bool {
		crash := slots[len(slots)-1].entries[1]
		return crash.At < healed && healed < crash.At+crash.For
	}) {
		t.Errorf("no candidate has the nodes down when the error ends: %v", all)
	}
}

func TestReproductionTriesTheNextCallOfARareOperationAndKeepsTheBaseline(t *testing.T) {
	c := &Tester{}
	c.Start(0)
	k := &Kind{Key: Key{PhaseLoad, "create", "log", "none"}, Nodes: []string{"n1"}, Calls: 1, Wait: 2 * time.Second}
	b := newBatch(search.Case{}, []slot{crashPoint{k, variantNamed(killAfter)}.newSlot(1, nil)}, 0)
	cases := c.newFailure(b.withBaseline(5*time.Second), 0, search.Round{}, search.RunResult{}).Cases
	if timeline := cases[2].Timeline(); !strings.Contains(timeline, "nth: 2, within: 4s") ||
		!strings.Contains(timeline, "baseline: 5s") {
		t.Errorf("the third candidate is %s", timeline)
	}
}

func TestAFailureIsNotBlamedOnACrashPointWhoseTriggerExpired(t *testing.T) {
	c := &Tester{variants: faultVariants}
	c.Log = func(time.Duration, string) {}
	c.Start(0)
	k := c.Report.addKind(*recoveryKind("write", "log"))
	p := crashPoint{k, variantNamed("disk.error")}
	b := newBatch(search.Case{}, []slot{p.newSlot(1, nil)}, 0)
	result := search.RunResult{Events: []run.Event{
		{T: 1000 * ms, Type: run.FaultFired, Fault: "f1"}, {T: 2000 * ms, Type: run.TriggerExpired, Fault: "f2"},
	}}
	counts, blamed := b.slotResults(result.Events, atEnd)
	if _, err := c.recordFailure(b, counts, blamed, search.Round{}, result); err != nil {
		t.Fatal(err)
	}
	if got := p.attemptCounts(); got != (AttemptCounts{TriggerExpired: 1}) {
		t.Errorf("the crash point has %+v, want one expired trigger", got)
	}
	failure := c.Report.Pending[0]
	if failure.CrashPoint != atMissedPoint {
		t.Errorf("the failure is at %q", failure.CrashPoint)
	}
	if timeline := failure.Cases[1].Timeline(); strings.Count(timeline, "power.loss") != 2 ||
		strings.Contains(timeline, "disk.error") {
		t.Errorf("the reproduction is %s, want the power losses before and after the crash point", timeline)
	}
}

func TestOnlyTheFirstCallOfARareOperationIsRepeatedAtItsNextCall(t *testing.T) {
	for _, tt := range []struct {
		phase   Phase
		wait    time.Duration
		nthCall int
		want    bool
	}{
		{PhaseLoad, 2 * minTriggerWait, 1, true},
		{PhaseLoad, minTriggerWait, 1, false},
		{PhaseLoad, 2 * minTriggerWait, 2, false},
		{PhaseRecovery, 2 * minTriggerWait, 1, false},
	} {
		s := triggeredSlot("process.kill", tt.phase)
		s.kind.Wait = tt.wait
		s.nthCall = tt.nthCall
		if _, ok := s.atSecondCall(); ok != tt.want {
			t.Errorf("%+v: got %v", tt, ok)
		}
	}
}

// untriggeredSlot returns a slot with one entry of the given kind, which lasts for a second.
func untriggeredSlot(kind string) slot {
	return slot{entries: []search.Fault{{Kind: kind, For: time.Second}}}
}

// triggeredSlot returns a slot like [untriggeredSlot], whose fault an fsync in the given phase triggers.
func triggeredSlot(kind string, phase Phase) slot {
	s := untriggeredSlot(kind)
	s.crashPoint = crashPoint{&Kind{Key: Key{Phase: phase, Op: "fsync"}}, faultVariant{kind: kind}}
	return s
}

func wipingSlot() slot { return slot{entries: wipeFaults(search.NumberedLayout(1))} }

// batchOfThree returns a batch whose slots start at 1 s, 3 s and 5 s. The first has no trigger, and the triggered
// faults of the others are f2 and f3.
func batchOfThree() batch {
	slots := []slot{untriggeredSlot("power.loss"), triggeredSlot("power.loss", PhaseLoad), triggeredSlot("disk.hang", PhaseLoad)}
	return newBatch(search.Case{}, slots, 0)
}

func TestOnlyAddingOrRemovingAMemberChangesTheMembership(t *testing.T) {
	for kind, want := range map[string]bool{plan.MemberAdd: true, plan.MemberRemove: true, plan.Exec: false} {
		if got := untriggeredSlot(kind).changesMembership(); got != want {
			t.Errorf("%s: changesMembership = %t, want %t", kind, got, want)
		}
	}
}

// A batch runs its slots in sequence. Faults get consecutive IDs, and operator actions get none.
func TestCrashPointsInOneRunAreScheduledOneAfterAnother(t *testing.T) {
	const s = time.Second
	afterAction := triggeredSlot("disk.error", PhaseAction)
	afterAction.entries = []search.Fault{
		{Kind: plan.Exec, For: s}, {Kind: "disk.error", Wait: s, For: s}, {Kind: "power.loss", At: 2 * s, For: s},
	}
	afterAction.mainIndex = 1
	slots := []slot{untriggeredSlot("power.loss"), afterAction, triggeredSlot("disk.hang", PhaseLoad)}
	want := batch{
		Case: search.Case{
			Rate: 7, Before: s, After: 2 * s,
			Faults: []search.Fault{
				{Kind: "power.loss", For: s},
				{Kind: plan.Exec, At: 3 * s, For: s},
				{Kind: "disk.error", At: 3 * s, Wait: s, For: s, CrashPoint: afterAction.crashPoint.String()},
				{Kind: "power.loss", At: 5 * s, For: s},
				{Kind: "disk.hang", At: 8 * s, For: s, CrashPoint: slots[2].crashPoint.String()},
			},
		},
		slots:          slots,
		slotStarts:     []time.Duration{s, 4 * s, 9 * s},
		faultIDs:       []string{"", "f2", "f4"},
		secondCrashIDs: []string{"", "", ""},
	}
	if got := newBatch(search.Case{Rate: 7}, slots, 1500*time.Millisecond); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v from %v with the IDs %q, want %+v from %v with %q", got.Case, got.slotStarts, got.faultIDs,
			want.Case, want.slotStarts, want.faultIDs)
	}
}

// A batch begins with fault-free load, unless its first slot empties the disks.
func TestRunBeginsWithFaultFreeLoad(t *testing.T) {
	crash := untriggeredSlot("power.loss")
	for _, tt := range []struct {
		name          string
		slots         []slot
		before, short time.Duration
	}{
		{"no slots", nil, time.Second, 100 * time.Millisecond},
		{"a wipe after a crash", []slot{crash, wipingSlot()}, time.Second, 100 * time.Millisecond},
		{"a wipe", []slot{wipingSlot()}, 0, 0},
	} {
		b := newBatch(search.Case{}, tt.slots, 0)
		if short := b.withShortBaseline().Before; b.Before != tt.before || short != tt.short || b.After != time.Second {
			t.Errorf("%s: a baseline of %v (shortened: %v) and a recovery of %v, want %v (%v) and 1s", tt.name,
				b.Before, short, b.After, tt.before, tt.short)
		}
	}
}

// A longer baseline delays every slot, and does not modify the original batch.
func TestLongerBaselineDelaysAllCrashPoints(t *testing.T) {
	b := batchOfThree()
	got := b.withBaseline(5 * time.Second)
	want := []time.Duration{5 * time.Second, 7 * time.Second, 9 * time.Second}
	if got.Before != 5*time.Second || !slices.Equal(got.slotStarts, want) {
		t.Errorf("the slots start at %v after a baseline of %v, want %v after 5s", got.slotStarts, got.Before, want)
	}
	if b.slotStarts[0] != time.Second {
		t.Errorf("the slots of the original batch moved to %v", b.slotStarts)
	}
}

// withStartedSlots must drop the slots that the run skipped, and give the others their actual start times.
func TestPlannedTimesOfCrashPointsAreReplacedByObservedTimes(t *testing.T) {
	b := batchOfThree()
	got := b.withStartedSlots([]run.Event{
		{Type: run.TrialStarted, Data: run.Pack(run.TrialData{Trial: 0, Start: 11})},
		{Type: run.TrialStarted, Data: run.Pack(run.TrialData{Trial: 2, Start: 22})},
	})
	want := batch{
		b.Case, []slot{b.slots[0], b.slots[2]}, []time.Duration{11, 22}, []string{"", "f3"}, []string{"", ""},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%d slots from %v with the IDs %q, want the first and the last", len(got.slots), got.slotStarts,
			got.faultIDs)
	}
}

func TestFindsTheEventShowingThatAFaultTookEffect(t *testing.T) {
	events := []run.Event{
		{T: 1, Type: run.FaultMeasured, Fault: "f2", Bit: run.EffectVerified},
		{T: 2, Type: run.FaultMeasured, Fault: "f3", Bit: run.EffectAbsent},
		{T: 3, Type: run.FaultMeasured, Fault: "f3", Bit: run.EffectVerified},
	}
	if got := batchOfThree().verifyingEvent(2, events); got.T != 3 {
		t.Errorf("event = %+v, want the last one", got)
	}
}

func TestOnlyTheInjectionOfTheSecondCrashCountsAsACrash(t *testing.T) {
	b := batch{secondCrashIDs: []string{"f2"}}
	for _, tt := range []struct {
		name  string
		event run.Event
		want  bool
	}{
		{"the second crash", run.Event{Type: run.FaultFired, Fault: "f2"}, true},
		{"the first crash", run.Event{Type: run.FaultFired, Fault: "f1"}, false},
		{"an expired trigger", run.Event{Type: run.TriggerExpired, Fault: "f2"}, false},
	} {
		if got := b.hasCrashedAgain(0, []run.Event{tt.event}); got != tt.want {
			t.Errorf("%s: got %v, want %v", tt.name, got, tt.want)
		}
	}
}

func TestFindsFirstCrashAfterAGivenTime(t *testing.T) {
	events := []run.Event{
		{T: 1500 * ms, Type: run.NodeExited},
		{T: 3500 * ms, Type: run.NodeStarted},
		{T: 5500 * ms, Type: run.NodeExited},
	}
	for _, tt := range []struct {
		name  string
		after int64
		want  int
	}{
		{"no time is known", 0, -1},
		{"before the first exit", 1, 0},
		{"at the first exit", 1500 * ms, 2},
		{"after the last exit", 6000 * ms, -1},
	} {
		if got := batchOfThree().slotOfNextCrash(tt.after, events); got != tt.want {
			t.Errorf("%s: slot = %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestCrashPointPassesOnlyIfItsFaultWasVerified(t *testing.T) {
	event := func(typ run.EventType) run.Event { return run.Event{Type: typ, Fault: "f2"} }
	measured := func(id string, bit run.Bit) run.Event {
		return run.Event{Type: run.FaultMeasured, Fault: id, Bit: bit}
	}
	for _, tt := range []struct {
		name   string
		events []run.Event
		want   AttemptCounts // counts of the second slot; the other slots have no result
	}{
		{"nothing happens", nil, AttemptCounts{}},
		{"the trigger expires", []run.Event{event(run.TriggerExpired)}, AttemptCounts{TriggerExpired: 1}},
		{"the fault is verified", []run.Event{event(run.TriggerFired), measured("f2", run.EffectVerified)}, AttemptCounts{Passed: 1}},
		{"no effect is seen", []run.Event{event(run.TriggerFired), measured("f2", run.EffectAbsent)}, AttemptCounts{Unverified: 1}},
		{"the injection fails", []run.Event{event(run.FaultFailed)}, AttemptCounts{Unverified: 1}},
		{"the fault is only healed", []run.Event{event(run.FaultHealed)}, AttemptCounts{}},
		{"other faults are verified", []run.Event{measured("f1", run.EffectVerified), measured("", run.EffectVerified)}, AttemptCounts{}},
	} {
		got, _ := batchOfThree().slotResults(tt.events, atEnd)
		if want := []AttemptCounts{{}, tt.want, {}}; !slices.Equal(got, want) {
			t.Errorf("%s: counts = %+v, want %+v", tt.name, got, want)
		}
	}
}

// A failure is blamed on the last slot that injected a fault or began an action before the failure.
func TestFailureIsBlamedOnTheMostRecentFault(t *testing.T) {
	const secondSlot = 3000 * ms
	fired := func(at int64) run.Event { return run.Event{T: at, Type: run.FaultFired} }
	for _, tt := range []struct {
		name          string
		events        []run.Event
		until         int64
		begun, blamed int
	}{
		{"no injection", []run.Event{{T: 3500 * ms, Type: run.TriggerExpired}}, atEnd, 3, -1},
		{"a trigger", []run.Event{{T: 3500 * ms, Type: run.TriggerFired}}, atEnd, 3, 1},
		{"an action", []run.Event{{T: 3500 * ms, Type: run.ActionStarted}}, atEnd, 3, 1},
		{"faults in two slots", []run.Event{fired(1500 * ms), fired(9000 * ms)}, atEnd, 3, 2},
		{"a fault at the end of a slot", []run.Event{fired(secondSlot - 1)}, atEnd, 3, 0},
		{"a fault and a failure at the start of a slot", []run.Event{fired(secondSlot)}, secondSlot, 2, 1},
		{"a failure just before a slot", []run.Event{fired(secondSlot)}, secondSlot - 1, 1, -1},
		{"a failure before the slot's fault", []run.Event{fired(1500 * ms), fired(3500 * ms)}, 3400 * ms, 2, 0},
	} {
		counts, blamed := batchOfThree().slotResults(tt.events, tt.until)
		if len(counts) != tt.begun || blamed != tt.blamed {
			t.Errorf("%s: slot %d of %d is blamed, want %d of %d", tt.name, blamed, len(counts), tt.blamed, tt.begun)
		}
	}
}

// The file operations of a recovery become new crash points only if the preceding crash can be repeated.
func TestCrashesDuringRecoveryAreTestedOnlyIfTheFirstCrashIsRepeatable(t *testing.T) {
	addsMember := triggeredSlot("power.loss", PhaseAction)
	addsMember.entries = append(addsMember.entries, search.Fault{Kind: plan.MemberAdd})
	slots := []slot{
		untriggeredSlot("power.loss"), triggeredSlot("power.loss", PhaseLoad), triggeredSlot("disk.hang", PhaseLoad),
		triggeredSlot("power.loss", PhaseRecovery), addsMember,
	}
	want := []opCause{
		{PhaseRecovery, 1000 * ms, 3000 * ms, slots[0].entries},
		{PhaseRecovery, 3000 * ms, 5000 * ms, slots[1].entries},
		{"", 5000 * ms, 7000 * ms, slots[2].entries},
		{"", 7000 * ms, 9000 * ms, slots[3].entries},
		{"", 9000 * ms, atEnd, slots[4].entries},
	}
	if got := newBatch(search.Case{}, slots, 0).opCauses(); !reflect.DeepEqual(got, want) {
		t.Errorf("causes = %+v, want %+v", got, want)
	}
}

// The trigger of a point in a recovery also waits for an earlier crash, but it is not a second crash.
func TestOnlyATornWriteHasASecondCrashWhichItsRecoveryDoesNotNeed(t *testing.T) {
	write := &Kind{Key: Key{PhaseLoad, "write", "log", "fsync"}, Calls: 1, Wait: minTriggerWait, TearableShare: 1}
	torn := crashPoint{write, variantNamed("disk.torn after")}.newSlot(1, write)
	inRecovery := crashPoint{recoveryKind("write", "log"), variantNamed(killAfter)}.newSlot(1, write)
	b := newBatch(search.Case{}, []slot{torn, inRecovery}, 0)
	if want := []string{"f2", ""}; !reflect.DeepEqual(b.secondCrashIDs, want) {
		t.Errorf("the second crashes are %q, want %q", b.secondCrashIDs, want)
	}
	if setup := b.opCauses()[0].setup; len(setup) != 1 || setup[0].Kind != "disk.torn" {
		t.Errorf("the recovery is repeated with %v, want only the torn write", setup)
	}
}

// In a reproduction, the final crash is moved to just before the time at which the triggered fault ended.
func TestReproductionTimesItsCrashByWhenTheFaultEndedInTheFailedRun(t *testing.T) {
	planned := search.Fault{Kind: "power.loss", At: 4 * time.Second, For: crashDowntime}
	// The slot starts at 1 s, and its fault ends 723 ms later.
	moved := search.Fault{Kind: "power.loss", At: 620 * time.Millisecond, For: 500 * time.Millisecond}
	healed := run.Event{T: 1723 * ms, Type: run.FaultHealed, Fault: "f1"}
	others := []run.Event{
		{T: 1100 * ms, Type: run.FaultFired, Fault: "f1"}, {T: 1200 * ms, Type: run.FaultHealed, Fault: "f2"},
	}
	for _, tt := range []struct {
		name        string
		crash, want []search.Fault // the entries after the triggered fault
		events      []run.Event
	}{
		{"the fault ended", []search.Fault{planned}, []search.Fault{moved}, []run.Event{healed}},
		{"the fault never ended", []search.Fault{planned}, []search.Fault{planned}, others},
		{"the slot has no final crash", nil, nil, []run.Event{healed}},
	} {
		s := triggeredSlot("disk.error", PhaseLoad)
		want := slices.Concat(s.entries, tt.want)
		s.entries = append(s.entries, tt.crash...)
		got := newBatch(search.Case{}, []slot{s}, 0).withObservedTiming(0, tt.events)
		if !slices.Equal(got.entries, want) {
			t.Errorf("%s: entries = %#v, want %#v", tt.name, got.entries, want)
		}
		if !slices.Equal(s.entries[1:], tt.crash) {
			t.Errorf("%s: the original slot changed to %#v", tt.name, s.entries)
		}
	}
}

// The candidates for reproducing a failure range from the load alone to the whole run.
func TestFaultSequencesForReproducingAFailureRangeFromNoFaultsToAll(t *testing.T) {
	a, b, c := untriggeredSlot("process.kill"), untriggeredSlot("disk.torn"), untriggeredSlot("disk.hang")
	restart := slot{entries: []search.Fault{powerLoss}}
	addsMember := untriggeredSlot(plan.MemberAdd)
	wipe := wipingSlot()
	// The slots start at 1 s, 3 s and 5 s.
	lostBeforeExit := func(at int64) search.RunResult {
		return search.RunResult{Outcome: search.Outcome{LostFrom: 1}, Events: []run.Event{{T: at, Type: run.NodeExited}}}
	}
	abc := []slot{a, b, c}
	for _, tt := range []struct {
		name   string
		slots  []slot
		blamed int
		played search.RunResult
		want   [][]slot
	}{
		{"no slot is blamed", abc, -1, search.RunResult{}, [][]slot{nil}},
		{"the first slot", abc, 0, search.RunResult{}, [][]slot{nil, {a}, {restart, a}, {a, a}}},
		{"the second slot", abc, 1, search.RunResult{}, [][]slot{nil, {b}, {restart, b}, {b, b}, {a, b}}},
		{"the third slot", abc, 2, search.RunResult{}, [][]slot{nil, {c}, {restart, c}, {c, c}, {b, c}, abc}},
		{
			"an earlier slot lost the write", abc, 1, lostBeforeExit(1500 * ms),
			[][]slot{nil, {b}, {restart, b}, {b, b}, {a}, {a, b}},
		},
		{
			"the blamed slot lost the write", abc, 1, lostBeforeExit(3500 * ms),
			[][]slot{nil, {b}, {restart, b}, {b, b}, {a, b}},
		},
		{"a change of membership is not repeated", []slot{addsMember}, 0, search.RunResult{}, [][]slot{nil, {addsMember}}},
		{"a wipe is not repeated", []slot{wipe}, 0, search.RunResult{}, [][]slot{nil, {wipe}}},
	} {
		got := newBatch(search.Case{}, tt.slots, 0).reproductionCandidates(tt.blamed, tt.played)
		if !reflect.DeepEqual(got, tt.want) {
			t.Errorf("%s: candidates = %#v, want %#v", tt.name, got, tt.want)
		}
	}
}
