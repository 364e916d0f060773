package crashtest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/run"
)

func TestFaultTargetsTheNodesThatPerformTheFileOperation(t *testing.T) {
	failedCall := faultVariants[slices.IndexFunc(faultVariants, func(v faultVariant) bool { return v.kind == "disk.error" })]
	for nodes, want := range map[string]string{
		"db": "on: all,", "log-1 log-2": `on: "log-1,log-2",`, "log-1 db": "on: all,", "db log-1": "on: all,",
	} {
		var r Report
		for _, n := range strings.Fields(nodes) {
			r.addKind(Kind{Key: Key{PhaseLoad, "write", "log", "none"}, Nodes: []string{n}, Calls: 1, NonReplica: n != "db"})
		}
		entries := crashPoint{r.Kinds[0], failedCall}.newSlot(1, nil).entries
		for _, params := range []string{entries[0].When, string(entries[0].Params), string(entries[1].Params)} {
			if !strings.HasPrefix(params, want) {
				t.Errorf("performed by %s: %s, want %s", nodes, params, want)
			}
		}
	}
}

func variantNamed(name string) faultVariant {
	return faultVariants[slices.IndexFunc(faultVariants, func(v faultVariant) bool { return v.name == name })]
}

func TestTornPointCountsOnlyAfterAPartialWriteAndASecondCrash(t *testing.T) {
	write := &Kind{Key: Key{PhaseLoad, "write", "log", "fsync"}, Calls: 6, Wait: time.Second, TearableShare: 0.25}
	secondCrash := run.Event{Type: run.FaultFired, Fault: "f2"}
	measured := func(key string, files float64) run.Event {
		return run.Event{Type: run.FaultMeasured, Fault: "f1", Bit: run.EffectVerified, Measured: map[string]any{key: files}}
	}
	for _, tt := range []struct {
		name, variant string
		events        []run.Event
		wantPassed    bool
	}{
		{"a partial write", "disk.torn after", []run.Event{measured(run.PartialWritesKey, 1), secondCrash}, true},
		{"a write that was lost whole", "disk.torn after", []run.Event{measured(run.PartialWritesKey, 0), secondCrash}, false},
		{"no second crash", "disk.torn after", []run.Event{measured(run.PartialWritesKey, 1)}, false},
		{"zeros", tornToZeros, []run.Event{measured(run.ZeroedFilesKey, 1), secondCrash}, true},
		{"a partial write without zeros", tornToZeros, []run.Event{measured(run.PartialWritesKey, 1), secondCrash}, false},
	} {
		b := newBatch(search.Case{}, []slot{crashPoint{write, variantNamed(tt.variant)}.newSlot(1, write)}, 0)
		if timeline := b.Timeline(); !strings.Contains(timeline, "tearable: true, within: 4s") ||
			!strings.Contains(timeline, "nth: 6, after: f1") {
			t.Errorf("%s: the timeline is %s", tt.name, timeline)
		}
		counts, _ := b.slotResults(append(tt.events, run.Event{Type: run.TriggerFired, Fault: "f1"}), atEnd)
		if passed := counts[0].Passed == 1; passed != tt.wantPassed || counts[0].attempts() != 1 {
			t.Errorf("%s: %+v", tt.name, counts[0])
		}
	}
}

func TestWriteGetsOnlyTheTornPointsThatCanLeaveDamage(t *testing.T) {
	for _, tt := range []struct {
		name                string
		kind                Kind
		wantTorn, wantZeros bool
	}{
		{"an overwrite within a sector", Kind{}, false, false},
		{"an append within a sector", Kind{Appends: true}, false, true},
		{"an overwrite of several sectors", Kind{TearableShare: 1}, true, false},
	} {
		c := &Tester{variants: faultVariants}
		tt.kind.Key = Key{PhaseLoad, "write", "log", "none"}
		k := c.Report.addKind(tt.kind)
		c.addPoints(k)
		_, torn := k.Points["disk.torn after"]
		_, zeros := k.Points[tornToZeros]
		if torn != tt.wantTorn || zeros != tt.wantZeros {
			t.Errorf("%s: points %v", tt.name, k.Points)
		}
	}
}

func TestDelayedCrashComesBeforeTheOperationRepeats(t *testing.T) {
	for _, interval := range []time.Duration{300 * time.Millisecond, time.Second, time.Minute} {
		k := &Kind{Key: Key{PhaseLoad, "rename", "manifest", "fsync"}}
		k.setInterval(interval)
		when, timeout := crashPoint{k, variantNamed("power.loss later")}.newTrigger("all")
		_, text, _ := strings.Cut(when, "delay: ")
		if delay, err := time.ParseDuration(text); err != nil || delay > interval/3 || timeout < interval+delay {
			t.Errorf("every %v: %s, within %v", interval, when, timeout)
		}
	}
}
