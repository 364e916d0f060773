package livecluster

import "testing"

func TestTryRequiresTrafficOnlyAfterAWriteToTheReplicas(t *testing.T) {
	for _, tt := range []struct {
		name string
		step Step
		want bool
	}{
		{"a write", Step{Kind: StepWrite, Node: "n1"}, true},
		{"a failed write", Step{Kind: StepWrite, Node: "n1", Error: "refused"}, false},
		{"a write to another replica set", Step{Kind: StepWrite, Node: "n3"}, false},
		{"a read", Step{Kind: StepRead, Node: "n1"}, false},
	} {
		session := &trySession{steps: []Step{tt.step}}
		if got := session.hasWrittenTo([]string{"n1", "n2"}); got != tt.want {
			t.Errorf("%s: hasWrittenTo = %t, want %t", tt.name, got, tt.want)
		}
	}
}

func TestSuggestedRateIsARoundThirdOfTheCapacity(t *testing.T) {
	for capacity, want := range map[float64]float64{0.5: 1, 29: 9, 186: 60, 911: 300} {
		if got := suggestRate(capacity); got != want {
			t.Errorf("capacity %v: got %v, want %v", capacity, got, want)
		}
	}
}
