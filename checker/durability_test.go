package checker

import (
	"strings"
	"testing"
)

func TestDurabilityFindsAcknowledgedWritesMissingFromTheFinalRead(t *testing.T) {
	for _, tt := range []struct {
		name  string
		hist  *testHistory
		want  Verdict
		lost  []int64
		why   string
		acked int
	}{
		{"final read returns the last write", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("b", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"final read returns an older write", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"final read returns either of two concurrent writes", newTestHistory().put("a", 0, 5).put("b", 2, 6).get("a", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"key is absent after a put", newTestHistory().put("a", 0, 1).get("-", 9, 10).inFinalPhase(), Lost, []int64{1}, "", 1},
		{"key is absent after an acknowledged delete", newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).get("-", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"key is absent after a delete with unknown outcome", newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).asUnknown().get("-", 9, 10).inFinalPhase(), OK, nil, "", 1},
		{"key is absent although the put followed the delete", newTestHistory().add("delete", 0, 1, noValue).put("a", 2, 3).get("-", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"deleted value comes back", newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).get("a", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"an appended element is missing", newTestHistory().append("a,", 0, 1).append("b,", 2, 3).append("c,", 4, 5).get("a,c,", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 3},
		{"put overwrites earlier appends", newTestHistory().append("a,", 0, 1).put("x", 2, 3).append("c,", 4, 5).get("xc,", 9, 10).inFinalPhase(), OK, nil, "", 3},
		{"concurrent put may overwrite an append", newTestHistory().append("a,", 0, 5).put("x", 2, 6).get("x", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"write with unknown outcome may overwrite later writes", newTestHistory().put("a", 0, 1).put("u", 2, 3).asUnknown().put("b", 4, 5).get("u", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"write with unknown outcome that was read cannot overwrite later writes", newTestHistory().put("u", 2, 3).asUnknown().get("u", 4, 5).put("b", 6, 7).get("u", 9, 10).inFinalPhase(), Lost, []int64{3}, "", 1},
		{"successful cas is lost", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).get("a", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"rejected cas is not a lost write", newTestHistory().put("a", 0, 1).cas("z", "b", "a", 2, 3).get("a", 9, 10).inFinalPhase(), OK, nil, "", 1},
		{"write overlaps the final read", newTestHistory().put("a", 0, 1).put("b", 8, 12).get("a", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"write returns at the instant the final read is called", newTestHistory().put("a", 0, 1).put("b", 8, 9).get("a", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"no final read", newTestHistory().put("a", 0, 1).get("a", 9, 10), Unknown, nil, "no final read of 1 keys with acknowledged writes: [k7]", 1},
		{"final read has an unknown outcome", newTestHistory().put("a", 0, 1).get("a", 9, 10).inFinalPhase().asUnknown(), Unknown, nil, "no final read of 1 keys", 1},
		{
			"final read returns an unwritten value", newTestHistory().put("a", 0, 1).get("z", 9, 10).inFinalPhase(), Unknown, nil,
			"does not identify its writes: [k7]", 1,
		},
		{"final phase has only a write", newTestHistory().put("a", 0, 1).put("b", 9, 10).inFinalPhase(), Unknown, nil, "no final read of 1 keys", 2},
		{"a put after a delete is lost", newTestHistory().add("delete", 0, 1, noValue).put("a", 2, 3).put("b", 4, 5).get("a", 9, 10).inFinalPhase(), Lost, []int64{3}, "", 3},
		{"no acknowledged writes", newTestHistory().put("a", 0, 1).asUnknown(), OK, nil, "", 0},
		{"empty history", newTestHistory(), OK, nil, "", 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			d := Durability(tt.hist.ops)
			var lost []int64
			for _, l := range d.Lost {
				lost = append(lost, l.Op)
				if !strings.Contains(l.Text, "was acknowledged, but") {
					t.Errorf("text = %q", l.Text)
				}
			}
			if d.Verdict != tt.want || len(lost) != len(tt.lost) || (len(lost) > 0 && lost[0] != tt.lost[0]) ||
				!strings.Contains(d.Why, tt.why) || d.Acknowledged != tt.acked {
				t.Errorf("Durability = %+v; want %s %v, %d acknowledged, %q\n%s", d, tt.want, tt.lost, tt.acked, tt.why,
					formatHistory(tt.hist.ops))
			}
			if d.Verdict == Lost && referenceCheck(tt.hist.ops) {
				t.Error("lost, although the history with its final reads is linearizable")
			}
		})
	}
}

// The text of a loss must name the lost write, the read and its value, and the reason why this proves the loss.
func TestLostWriteMessageNamesTheWriteAndTheReadThatMissedIt(t *testing.T) {
	for _, tt := range []struct {
		hist *testHistory
		want string
	}{
		{
			newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 9, 10).inFinalPhase(),
			`"b" of client 2's put (op 2, n2, 0.002000 to 0.003000 s) was acknowledged, but client 3's get (op 3, n3, 0.009000 to 0.010000 s) found "a", an older value`,
		},
		{newTestHistory().append("a,", 0, 1).get("-", 9, 10).inFinalPhase(), `"a," of client 1's append (op 1, n1, 0.000000000 to 0.001000 s) was acknowledged, but client 2's get (op 2, n2, 0.009000 to 0.010000 s) found absent, although nothing could have removed it`},
		{newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).get("a", 9, 10).inFinalPhase(), "k7: client 2's delete (op 2, n2, 0.002000 to 0.003000 s) was acknowledged, but"},
	} {
		if d := Durability(tt.hist.ops); len(d.Lost) != 1 || !strings.Contains(d.Lost[0].Text, tt.want) {
			t.Errorf("%+v, want %s", d.Lost, tt.want)
		}
	}
	for n, want := range map[int]string{5: "[k k k k k]", 6: "[k k k k k] and 1 more"} {
		var l keyList
		for range n {
			l.add("k")
		}
		if got := l.String(); got != want {
			t.Errorf("some of %d = %q, want %q", n, got, want)
		}
	}
}

func TestLostWriteCountNeverExceedsAcknowledgedWriteCount(t *testing.T) {
	h := newTestHistory().put("u", 0, 1).asUnknown().get("u", 2, 3).put("a", 4, 5).get("-", 9, 10).inFinalPhase()
	if d := Durability(h.ops); len(d.Lost) != 2 || d.Acknowledged != 2 {
		t.Errorf("%d of %d writes lost, want 2 of 2", len(d.Lost), d.Acknowledged)
	}
}
