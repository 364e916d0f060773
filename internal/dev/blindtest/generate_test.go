package blindtest

import (
	"reflect"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/target"
	"brownout/internal/target/kind"
	"brownout/scenarios"
)

func TestWhatIsDrawnCanBeRun(t *testing.T) {
	for from := range uint64(2) {
		cases := 0
		for _, s := range Draw(from, 50, 25, Pairs) {
			s.Scenario.Workload.Load.Rate = 10 // a plan lists its operations, which takes most of the time
			p, err := scenarios.Resolve(&s.Scenario, s.Scenario.Seed, "test")
			if err != nil {
				t.Fatalf("seed %d: %v", from, err)
			}
			var last plan.Fault
			for _, f := range p.Faults {
				if f.Start >= last.End {
					cases++
				}
				last = f
			}
		}
		if cases != 50 {
			t.Errorf("seed %d: %d cases, want 50", from, cases)
		}
	}
}

// TestOtherTargetsGetWhatTheyCanHave: a plan with a fault that its target lacks is refused.
func TestOtherTargetsGetWhatTheyCanHave(t *testing.T) {
	var others []kind.Kind
	for _, name := range []string{"etcd", "redis", "nats", "zookeeper"} {
		k, _ := target.Named(name)
		others = append(others, k)
	}
	for i, s := range Draw(1, 80, 20, Pairs, others...) {
		if s.Scenario.Target.Kind != others[i].Name {
			t.Errorf("run %d is of %q, want %s", i+1, s.Scenario.Target.Kind, others[i].Name)
		}
		s.Scenario.Workload.Load.Rate = 10
		if _, err := scenarios.Resolve(&s.Scenario, s.Scenario.Seed, "test"); err != nil {
			t.Errorf("%s: %v", others[i].Name, err)
		}
	}
}

func TestTheDrawIsTheSeedsAndHasEverything(t *testing.T) {
	kinds := map[string]int{}
	for from := range uint64(30) {
		sessions := Draw(from, 50, 25, Pairs)
		if !reflect.DeepEqual(sessions, Draw(from, 50, 25, Pairs)) {
			t.Errorf("seed %d drew twice, and not the same", from)
		}
		for _, s := range sessions {
			for _, f := range s.Scenario.Timeline.Faults {
				kinds[culpritOf(plan.Fault{Kind: f.Kind, On: f.On, From: f.From, To: f.To})+" "+f.Kind]++
			}
		}
	}
	for _, w := range templates {
		if kinds[w.culprit+" "+w.kind] == 0 {
			t.Errorf("%s by %s was never drawn", w.culprit, w.kind)
		}
	}
}
