package hunt

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
)

var (
	threeNodes     = search.NumberedLayout(3)
	builtinLoad    = plan.Load{}.Source()
	keyValueExpect = []string{search.Linearizable, search.Durable}
	serviceTarget  = plan.Target{Groups: []plan.Group{
		{Name: "proxy", Hostname: "proxy", Count: 1},
		{Name: "migrate", Hostname: "migrate", Count: 1, Job: true},
		{Name: "db", Hostname: "db", Count: 3, Serves: true},
	}}
)

// Nodes that are not replicas get fault plans of their own, and the replicas' plans stay the same.
func TestProxyNodesGetTheirOwnFaultPlans(t *testing.T) {
	numbers := strings.NewReplacer("db-", "n")
	var replicas []Plan
	others := 0
	for _, p := range NewGenerator(1, serviceTarget.Layout(), supportsAll).Draw(0, plansPerRun, Coverage{}) {
		if p.Cell.Role == "group proxy" && strings.Contains(string(p.Faults[0].Params), ": proxy") && !p.Survivable {
			others++
			continue
		}
		for i, f := range p.Faults {
			p.Faults[i].Params = search.Params(numbers.Replace(string(f.Params)))
		}
		replicas = append(replicas, p)
	}
	want := NewGenerator(1, threeNodes, supportsAll).Draw(0, plansPerRun, Coverage{})
	if diff := cmp.Diff(want, replicas); diff != "" || others == 0 {
		t.Errorf("%d plans for the proxy; those of the replicas:\n%s", others, diff)
	}
}

func TestRunShortenedToFitTheTimeLimitStillEndsWithAPowerLoss(t *testing.T) {
	h := Hunter{Generator: NewGenerator(1, serviceTarget.Layout(), supportsAll)}
	h.Like = search.NewBaseCase(&plan.Plan{Target: serviceTarget}, 0)
	s := h.generateSession(0, 40*time.Second, Coverage{})
	last := s.Plans[len(s.Plans)-1]
	if len(s.Plans) < 2 || last.Cell != allNodesPowerLossCell || last.Faults[0].UsesStrictModel() ||
		s.minLength() > 40*time.Second {
		t.Errorf("%v: %v", s.Length(), s.Faults)
	}
}
