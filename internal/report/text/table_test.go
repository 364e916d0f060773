package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestTableOfASlowdownPrecedesItsCauses(t *testing.T) {
	suspect := run.Suspect{Culprit: run.CulpritNetwork, Node: "n1", Statement: strings.Repeat("x", 61)}
	link := run.Part{State: run.OnLink, Node: "n1", Peer: "n2", NS: 9e6, Share: 0.9}
	slow := run.SlowTime{Suspects: []run.Suspect{suspect}, Table: []run.Row{
		{Part: link, Of: "reads", InTail: true, Culprit: run.CulpritNetwork},
		{Part: run.Part{State: run.Unexplained, NS: 1e6, Share: 0.1}, Of: "requests"},
		{Part: run.Part{State: run.AsleepInProgram, NS: 1e9}, Of: "requests", Queueing: run.Queueing{MayBeLongPoll: true}},
	}}

	var out strings.Builder
	if err := (Terminal{}).Diagnosis(&out, run.Diagnosis{Slow: []run.SlowTime{slow}}); err != nil {
		t.Fatal(err)
	}
	want := "Mean time added to a request network n1 to n2 reads, tail 9ms 90% unattributed requests 1ms 10% " +
		"blocked requests 1s – waiting for an event (possibly long polls) Cause: network on n1, in `" + strings.Repeat("x", 60) + "…`"
	if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}
