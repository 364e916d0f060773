package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestTableOfASlowdownListsItsRowsAndMarksTheCauses(t *testing.T) {
	suspect := run.Suspect{Culprit: run.CulpritNetwork, Node: "n1", Statement: strings.Repeat("x", 61)}
	link := run.Part{State: run.OnLink, Node: "n1", Peer: "n2", NS: 9e6, Share: 0.9}
	slow := run.SlowTime{Suspects: []run.Suspect{suspect}, Table: []run.Row{
		{Part: link, Of: "reads", InTail: true, Culprit: run.CulpritNetwork},
		{Part: run.Part{State: run.Unexplained, NS: 1e6, Share: 0.1}, Of: "requests"},
	}}

	var out strings.Builder
	if err := (Terminal{}).Diagnosis(&out, run.Diagnosis{Slow: []run.SlowTime{slow}}); err != nil {
		t.Fatal(err)
	}
	want := "`" + strings.Repeat("x", 60) + "…` mean time added to a request " +
		"network n1 to n2 reads, tail 9ms 90 % cause: network unattributed requests 1ms 10 %"
	if got := strings.Join(strings.Fields(out.String()), " "); !strings.HasSuffix(got, want) {
		t.Errorf("got %q, want it to end with %q", got, want)
	}
}
