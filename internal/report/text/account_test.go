package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestDiagnosisShowsBottleneckEvenWithoutSlowdown(t *testing.T) {
	d := run.Diagnosis{
		Answer: run.AnswerNoSlowdown, Text: "no period was slower than the rest",
		Bottleneck: &run.Bottleneck{
			Culprit: run.CulpritNetwork, Node: "n1", Text: "network on n1", Evidence: []string{"n1: RTT 66ms"},
			Remedy: "move the leader", Command: "ss -tin",
		},
		Accounts: []run.Account{{
			Of: "writes", End: 5e9,
			Parts: []run.Part{
				{State: run.OnLink, Node: "n1", NS: 165e6, Share: 0.96}, {State: run.Unexplained, NS: 7e6, Share: 0.04},
			},
			Nodes: []run.NodeAccount{
				{Node: "n1", Time: map[run.State]float64{run.OnCPU: 0.9}, Saturated: []string{run.CulpritCPU}},
				{Node: "n2"},
			},
			Links: []run.LinkAccount{{Node: "n1", Peer: "n2", Delay: 66e6, Queue: 1e6, Loss: 0.02}},
		}},
	}
	var out strings.Builder
	if err := (Terminal{}).Diagnosis(&out, d); err != nil {
		t.Fatal(err)
	}
	got := strings.Join(strings.Fields(out.String()), " ")
	for _, want := range []string{
		"Bottleneck: network on n1 RTT 66ms remedy: move the leader in production: ss -tin",
		"network n1 165ms 96 % unattributed 7ms 4 %", "on_cpu saturated n1 90.0 cpu n2 ? -", "n1 to n2 66ms 1ms 2.0 %",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, out.String())
		}
	}
}
