package checker

import (
	"testing"

	"brownout/internal/history"
)

// inAuditPhase marks the last operation as a read that checks for lost writes after a crash.
func (h *testHistory) inAuditPhase() *testHistory {
	h.ops[len(h.ops)-1].Phase = history.Audit
	return h
}

func TestDurabilityCountsOnlyWritesThatWereReadBack(t *testing.T) {
	twoPuts := func() *testHistory { return newTestHistory().put("a", 0, 1).put("b", 2, 3) }
	for _, tt := range []struct {
		name                 string
		hist                 *testHistory // the crash is at 10 ms; the test appends a last write and its final read
		kept, survived, lost int
		label                string
	}{
		{"overwritten unread", twoPuts(), 1, 0, 0, ""},
		{"write is read back before being overwritten", twoPuts().get("b", 11, 12).inAuditPhase(), 2, 1, 0, ""},
		{"write is read back before and after the crash", twoPuts().get("b", 4, 5).inAuditPhase().get("b", 11, 12).inAuditPhase(), 2, 1, 0, ""},
		{"read before the crash", twoPuts().get("b", 4, 5).inAuditPhase(), 2, 0, 0, ""},
		{"appends", twoPuts().append("+c", 4, 5).get("b+c", 11, 12).inAuditPhase(), 3, 2, 0, ""},
		{"a delete", twoPuts().add("delete", 4, 5, noValue).get("-", 11, 12).inAuditPhase(), 2, 1, 0, ""},
		{"lost", twoPuts().get("a", 11, 12).inAuditPhase(), 1, 0, 1, "lost acknowledged write"},
		{"read after the crash is only stale", twoPuts().get("a", 11, 12).inAuditPhase().get("b", 13, 14), 1, 0, 0, labelStale},
		{"write with unknown outcome is never read", twoPuts().asUnknown().get("a", 11, 12).inAuditPhase(), 2, 1, 0, ""},
		{"write with unknown outcome is read back after the crash", twoPuts().asUnknown().get("b", 11, 12).inAuditPhase(), 1, 1, 0, ""},
		{"write with unknown outcome is read and then lost", twoPuts().asUnknown().get("b", 4, 5).get("a", 11, 12).inAuditPhase(), 2, 1, 1, labelNonMonotonic},
	} {
		s := NewSurvey()
		defer s.Close()
		s.SetCrashes([]Crash{{10e6, 10e6}})
		for _, o := range tt.hist.put("z", 20, 21).get("z", 22, 23).inFinalPhase().ops {
			s.Add(&o)
		}
		res, err := s.Check(t.Context(), Options{})
		if err != nil {
			t.Fatal(err)
		}
		var label string
		if len(res.Conflicts) > 0 {
			label = res.Conflicts[0].Label
		}
		d := s.Durability()
		if d.Kept != tt.kept || d.Survived != tt.survived || len(d.Lost) != tt.lost || label != tt.label {
			t.Errorf("%s: %+v, conflict %q; want %+v", tt.name, d, label, tt)
		}
	}
}

func TestKeyValueVerdictsAccountForCrashesAndAllowedStaleReads(t *testing.T) {
	crash := func(k *KeyValue) { k.SetCrashes([]Crash{{2e6, 2e6}}) }
	stale := (*KeyValue).AllowStaleReads
	for _, tt := range []struct {
		name        string
		set         func(*KeyValue)
		read, final string
		want        [2]Verdict // the verdicts for linearizability and durability
	}{
		{"overwritten unread", crash, "b", "b", [2]Verdict{OK, NotChecked}},
		{"workload sent no reads after the crash", func(k *KeyValue) { crash(k); k.Unaudited = true }, "b", "b", [2]Verdict{OK, OK}},
		{"undeclared stale read", func(*KeyValue) {}, "a", "b", [2]Verdict{Illegal, OK}},
		{"declared stale read", stale, "a", "b", [2]Verdict{NotChecked, OK}},
		{"final read is stale", stale, "a", "a", [2]Verdict{NotChecked, Illegal}},
		{"read of an unwritten value with stale reads allowed", stale, "x", "b", [2]Verdict{Illegal, OK}},
	} {
		k := NewKeyValue()
		defer k.Close()
		tt.set(k)
		for _, o := range newTestHistory().put("a", 0, 1).put("b", 3, 4).get(tt.read, 5, 6).get(tt.final, 7,
			8).inFinalPhase().ops {
			k.Add(&o)
		}
		f, err := k.Findings(t.Context(), Options{})
		if err != nil || [2]Verdict{f[0].Verdict, f[1].Verdict} != tt.want {
			t.Errorf("%s: %+v, %v; want %v", tt.name, f, err, tt.want)
		}
	}
}

// Two puts overlap, and a read sees the first before the second begins. Either put may be the last, so nothing is lost.
func TestStaleFinalReadIsNotReportedAsALostWrite(t *testing.T) {
	a, b := "a", "b"
	k := NewKeyValue()
	defer k.Close()
	for i, op := range []history.Op{
		{Kind: history.Put, Value: &a, Call: 1, Return: 20},
		{Kind: history.Get, Result: &a, Call: 2, Return: 3},
		{Kind: history.Put, Value: &b, Call: 4, Return: 19},
		{Kind: history.Get, Result: &a, Call: 30, Return: 31, Phase: history.Final},
	} {
		op.ID = int64(i + 1)
		op.Client = i
		op.Key = "k"
		op.Outcome = history.OK
		k.Add(&op)
	}
	found, err := k.Findings(t.Context(), Options{})
	if err != nil || found[1].Verdict != OK ||
		len(found[0].Conflicts) != 1 || found[0].Conflicts[0].Label != labelStale {
		t.Errorf("%+v, %v; want a stale read and no loss", found, err)
	}
}

// A write counts as read back only if a read proves that the store kept it.
func TestDurabilityCheckCountsTheWritesThatSurvived(t *testing.T) {
	h := newTestHistory
	audit := func(hist *testHistory, v string) *testHistory { return hist.get(v, 30, 31).inAuditPhase() }
	for _, tt := range []struct {
		name           string
		hist           *testHistory // the crashes last from 10 to 12 ms and from 40 to 42 ms
		kept, survived int
	}{
		{"called as the crash ends", audit(h().put("a", 12, 13), "a"), 1, 1},
		{"called after the crash", audit(h().put("a", 13, 14), "a"), 1, 0},
		{"read returns as the crash begins", h().put("a", 0, 1).get("a", 9, 10).inAuditPhase(), 1, 0},
		{"read returns during the crash", h().put("a", 0, 1).get("a", 9, 11).inAuditPhase(), 1, 1},
		{"read after the second crash", h().put("a", 13, 14).get("a", 50, 51).inAuditPhase(), 1, 1},
		{"read twice", audit(audit(h().put("a", 0, 1), "a"), "a"), 1, 1},
		{"returns as the read is called", audit(h().put("a", 0, 30), "a"), 0, 0},
		{"unknown outcome, times out during the read", audit(h().put("a", 0, 30).asUnknown(), "a"), 0, 1},
		{"delete with unknown outcome", audit(h().deleteToAbsent(0, 1).asUnknown(), "-"), 0, 0},
		{"overwritten by the same value", audit(h().put("a", 0, 1).put("a", 2, 3), "a"), 1, 1},
		{"same value is written as the first returns", audit(h().put("a", 0, 2).put("a", 2, 3), "a"), 2, 2},
		{"overwrite returns as the read is called", audit(h().put("a", 0, 1).put("b", 2, 30), "a"), 1, 1},
		{"earlier write is in flight", audit(h().put("b", 0, 30).put("a", 1, 2), "a"), 1, 1},
		{"two marked elements", audit(h().put("v", 0, 1).append("+a", 2, 3).append("+b", 4, 5), "v+a+b"), 3, 3},
		{"marked element is a prefix of another", audit(h().append("+a", 2, 3).append("+ab", 4, 5), "+ab"), 1, 1},
		{"unmarked elements", audit(h().append("a,", 0, 1).append("b,", 2, 3).append("c,", 4, 5), "a,c,"), 2, 2},
		{"put is a prefix of the value", audit(h().put("a", 0, 3).put("ab", 2, 3), "ab"), 1, 1},
		{"read is listed before the write", audit(h(), "a").put("a", 0, 1), 1, 1},
	} {
		d := durabilityCheck{crashes: []Crash{{10e6, 12e6}, {40e6, 42e6}}}
		c := d.countWrites(splitByKey(tt.hist.ops)[0].ops)
		if c.numReadBack != tt.kept || c.numSurvivedCrash != tt.survived {
			t.Errorf("%s: %d kept and %d survived, want %d and %d", tt.name, c.numReadBack, c.numSurvivedCrash, tt.kept,
				tt.survived)
		}
	}
}

func TestDurabilityCheckDropsOverwrittenWritesFromMemory(t *testing.T) {
	if c := new(durabilityCheck).countWrites(keyInCallOrder(sequentialPuts(100)).ops); len(c.live) > 3 {
		t.Errorf("%d of 100 writes are remembered, want at most 3", len(c.live))
	}
}

func TestViolationIsCalledALostWriteOnlyIfTheDurabilityCheckConfirmsIt(t *testing.T) {
	h := newTestHistory
	final := func(hist *testHistory, v string) *testHistory { return hist.get(v, 8, 9).inFinalPhase() }
	for _, tt := range []struct {
		name        string
		hist        *testHistory // also the conflict's counterexample
		label, want string
	}{
		{"no reads that prove a loss", h().put("a", 0, 1), labelLostWrite, labelLostWrite},
		{"write was kept", final(h().put("a", 0, 1), "a"), labelLostWrite, labelStale},
		{"audit read shows no loss", h().put("a", 0, 1).get("a", 2, 3).inAuditPhase(), labelLostWrite, labelStale},
		{"a later key has no reads", final(h(), "-").put("a", 0, 1).onKeyNamed("z"), labelLostWrite, labelStale},
		{"append was kept", final(h().append("a", 0, 1), "a"), labelLostAppend, labelMissingAppend},
		{"other anomaly", final(h().put("a", 0, 1), "a"), "phantom value", "phantom value"},
		{"write was lost", final(h().put("a", 0, 1), "-"), labelLostWrite, labelLostWrite},
		{
			"writes were lost on two keys",
			final(final(h().put("a", 0, 1), "-").put("a", 0, 1).onKeyNamed("z"), "-").onKeyNamed("z"),
			labelLostWrite, labelLostWrite,
		},
		{"stale read precedes a loss at the end", final(h().put("a", 0, 1), "-"), labelStale, labelStale},
		{"audit read shows a loss", h().append("a", 0, 1).get("-", 2, 3).inAuditPhase(), labelStale, labelLostAppend},
	} {
		var d durabilityCheck
		d.addAll(t.Context(), tt.hist.ops)
		conflicts := []Conflict{{Key: "k7", Label: tt.label, Core: tt.hist.ops}}
		d.nameConflict(&conflicts[0], nil)
		if got := conflicts[0].Label; got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Pruning after every write would take quadratic time, because appends are never overwritten.
func TestDurabilityCheckPrunesStoredWritesOnlyWhenTheirNumberHasDoubled(t *testing.T) {
	h := newTestHistory()
	for i := range int64(8) {
		h.append("a", 2*i, 2*i+1)
	}
	// The list is pruned at the lengths 1, 3 and 7.
	if c := new(durabilityCheck).countWrites(keyInCallOrder(h).ops); c.pruneThreshold != 14 {
		t.Errorf("the list is next pruned beyond %d writes, want 14", c.pruneThreshold)
	}
}
