package livecluster

import (
	"testing"

	"brownout/internal/analysis/traffic"
)

func TestTryRequiresTrafficOnlyAfterAWriteToALeader(t *testing.T) {
	for _, tt := range []struct {
		name      string
		step      Step
		hasLeader bool
		want      bool
	}{
		{"a write", Step{Kind: StepWrite, Node: "n1"}, true, true},
		{"no leader", Step{Kind: StepWrite, Node: "n1"}, false, false},
		{"a failed write", Step{Kind: StepWrite, Node: "n1", Error: "refused"}, true, false},
		{"a write to another replica set", Step{Kind: StepWrite, Node: "n3"}, true, false},
		{"a read", Step{Kind: StepRead, Node: "n1"}, true, false},
	} {
		session := &trySession{steps: []Step{tt.step}}
		split := traffic.Split{Parts: [][]string{{"n1"}, {"n2"}}, HasLeader: tt.hasLeader}
		if got := session.missesWrite(split); got != tt.want {
			t.Errorf("%s: missesWrite = %t, want %t", tt.name, got, tt.want)
		}
	}
}
