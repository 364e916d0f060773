package checker

import (
	"testing"

	"brownout/internal/history"
)

// inAuditPhase marks the last operation as a read that checks for lost writes after a crash.
func (s *testHistory) inAuditPhase() *testHistory {
	s.ops[len(s.ops)-1].Phase = history.Audit
	return s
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
		for _, o := range newTestHistory().put("a", 0, 1).put("b", 3, 4).get(tt.read, 5, 6).get(tt.final, 7, 8).inFinalPhase().ops {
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
