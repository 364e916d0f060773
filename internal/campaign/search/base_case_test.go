package search

import (
	"slices"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/run"
)

var (
	builtinLoad    = plan.Load{}.Source()
	keyValueExpect = []string{Linearizable, Durable}
	serviceTarget  = plan.Target{Groups: []plan.Group{
		{Name: "proxy", Hostname: "proxy", Count: 1},
		{Name: "migrate", Hostname: "migrate", Count: 1, Job: true},
		{Name: "db", Hostname: "db", Count: 3, Serves: true},
	}}
)

func TestSearchKeepsTheScenariosExpectedIsolationLevel(t *testing.T) {
	p := &plan.Plan{Load: plan.Load{Kind: "txn"}, Expect: []plan.Expectation{
		{Text: "aborts < 5%"}, {Text: "snapshot isolation"}, {Text: Durable},
	}}
	if got := NewBaseCase(p, 0).Expect; !slices.Equal(got, []string{"snapshot isolation"}) {
		t.Errorf("the case expects %q", got)
	}
}

func TestScenarioOverridesOmitSettingsThatDoNotApplyToTheTarget(t *testing.T) {
	for want, p := range map[string]plan.Plan{
		"target.nodes=3 workload.load.rate=50/s expect=[linearizable, no acknowledged write is lost, within guarantees]": {
			Target: plan.Target{Nodes: 3}, Load: plan.Load{Rate: 50},
		},
		"workload.load.rate=50/s expect=[within guarantees]": {
			Target: serviceTarget, Load: plan.Load{Kind: plan.HTTPKind, Rate: 50},
		},
		"expect=[within guarantees]": {Target: serviceTarget, Load: plan.Load{Tool: &plan.Tool{}, Rate: 50}},
	} {
		set := slices.DeleteFunc(NewBaseCase(&p, 0).Set(nil),
			func(s string) bool { return strings.HasPrefix(s, "timeline=") })
		if got := strings.Join(set, " "); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}

// With an external load tool, the outcome depends on whether requests succeeded and on the scenario's checks.
func TestRunWithExternalLoadToolPassesOnlyIfRequestsAndChecksSucceed(t *testing.T) {
	served := []run.Phase{{Ops: map[string]run.Ops{"all": {OK: 1}}}}
	check := func(v run.Verdict) []run.Check { return []run.Check{{Name: "sum", Verdict: v}} }
	for name, tt := range map[string]struct {
		res    run.Result
		kept   bool
		broken Property
	}{
		"no check":          {res: run.Result{Phases: served}, kept: true},
		"a check passed":    {res: run.Result{Phases: served, Checks: check(run.Pass)}, kept: true},
		"a check failed":    {res: run.Result{Verdict: run.Fail, Phases: served, Checks: check(run.Fail)}, broken: Safety},
		"a hang":            {res: run.Result{Verdict: run.Fail, Phases: served, Reason: run.Hang}, broken: Liveness},
		"no request":        {res: run.Result{Checks: check(run.Pass)}},
		"a check timed out": {res: run.Result{Phases: served, Checks: check(run.Inconclusive)}},
		"a broken testbed":  {res: run.Result{Phases: served, Checks: check(run.Fail), Reason: run.TestbedBroken}},
		"a broken tool":     {res: run.Result{Phases: served, Reason: run.ToolBroken}},
		"a stuck tool": {res: run.Result{
			Phases: served, Reason: run.TooLittleData, Progress: run.Progress{Verdict: "stalled", End: 60 * second},
		}},
	} {
		o := NewBaseCase(&plan.Plan{Load: plan.Load{Tool: &plan.Tool{}}}, 0).OutcomeOf(tt.res, nil)
		if o.Kept != tt.kept || o.Broken != tt.broken || o.Stuck {
			t.Errorf("%s: %+v", name, o)
		}
	}
}

func TestStalledHTTPLoadIsInconclusive(t *testing.T) {
	res := run.Result{
		Phases: []run.Phase{{Ops: map[string]run.Ops{"all": {OK: 1}}}}, Load: run.Load{HTTP: true},
		Progress: run.Progress{Verdict: "stalled", End: 60 * second},
	}
	if o := NewBaseCase(&plan.Plan{Load: plan.Load{Kind: plan.HTTPKind}}, 0).OutcomeOf(res, nil); o.Kept || o.Stuck {
		t.Errorf("%+v", o)
	}
}
