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
		{"the last write is there", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("b", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"an older one is there instead", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"either of two at once may be there", newTestHistory().put("a", 0, 5).put("b", 2, 6).get("a", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"nothing is there", newTestHistory().put("a", 0, 1).get("-", 9, 10).inFinalPhase(), Lost, []int64{1}, "", 1},
		{"nothing is there, after an acknowledged delete", newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).get("-", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"nothing is there, after a delete that is unknown", newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).asUnknown().get("-", 9, 10).inFinalPhase(), OK, nil, "", 1},
		{"nothing is there, but the delete came before", newTestHistory().add("delete", 0, 1, noValue).put("a", 2, 3).get("-", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"a delete did not last", newTestHistory().put("a", 0, 1).add("delete", 2, 3, noValue).get("a", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"an appended element is missing", newTestHistory().append("a,", 0, 1).append("b,", 2, 3).append("c,", 4, 5).get("a,c,", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 3},
		{"elements before a put are gone by right", newTestHistory().append("a,", 0, 1).put("x", 2, 3).append("c,", 4, 5).get("xc,", 9, 10).inFinalPhase(), OK, nil, "", 3},
		{"a put at the same time may have taken an element away", newTestHistory().append("a,", 0, 5).put("x", 2, 6).get("x", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"an unknown write may come late and take everything away", newTestHistory().put("a", 0, 1).put("u", 2, 3).asUnknown().put("b", 4, 5).get("u", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"but not once it was seen", newTestHistory().put("u", 2, 3).asUnknown().get("u", 4, 5).put("b", 6, 7).get("u", 9, 10).inFinalPhase(), Lost, []int64{3}, "", 1},
		{"a swap counts", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).get("a", 9, 10).inFinalPhase(), Lost, []int64{2}, "", 2},
		{"a swap that did not happen does not", newTestHistory().put("a", 0, 1).cas("z", "b", "a", 2, 3).get("a", 9, 10).inFinalPhase(), OK, nil, "", 1},
		{"a write after the final read cannot be in it", newTestHistory().put("a", 0, 1).put("b", 8, 12).get("a", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"a write that returned as the final read was called is at the same time", newTestHistory().put("a", 0, 1).put("b", 8, 9).get("a", 9, 10).inFinalPhase(), OK, nil, "", 2},
		{"no final read", newTestHistory().put("a", 0, 1).get("a", 9, 10), Unknown, nil, "no final read of 1 keys with acknowledged writes: [k7]", 1},
		{"a final read that failed is none", newTestHistory().put("a", 0, 1).get("a", 9, 10).inFinalPhase().asUnknown(), Unknown, nil, "no final read of 1 keys", 1},
		{
			"a final value that nobody wrote", newTestHistory().put("a", 0, 1).get("z", 9, 10).inFinalPhase(), Unknown, nil,
			"does not identify its writes: [k7]", 1,
		},
		{"a final write is no read", newTestHistory().put("a", 0, 1).put("b", 9, 10).inFinalPhase(), Unknown, nil, "no final read of 1 keys", 2},
		{"a put after a delete is lost", newTestHistory().add("delete", 0, 1, noValue).put("a", 2, 3).put("b", 4, 5).get("a", 9, 10).inFinalPhase(), Lost, []int64{3}, "", 3},
		{"nothing was acknowledged", newTestHistory().put("a", 0, 1).asUnknown(), OK, nil, "", 0},
		{"nothing at all", newTestHistory(), OK, nil, "", 0},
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
