package hunt

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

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

// Nodes that are not replicas get fault plans of their own, and the replicas' plans stay the same.
func TestProxyNodesGetTheirOwnFaultPlans(t *testing.T) {
	numbers := strings.NewReplacer("db-", "n")
	var replicas []Plan
	others := 0
	for _, p := range NewGenerator(1, serviceTarget.Layout(), supportsAll).Draw(0, plansPerRun, Coverage{}) {
		if p.Cell.Role == "group proxy" && strings.Contains(p.Faults[0].Params, ": proxy") && !p.Survivable {
			others++
			continue
		}
		for i, f := range p.Faults {
			p.Faults[i].Params = numbers.Replace(f.Params)
		}
		replicas = append(replicas, p)
	}
	want := NewGenerator(1, NumberedLayout(3), supportsAll).Draw(0, plansPerRun, Coverage{})
	if diff := cmp.Diff(want, replicas); diff != "" || others == 0 {
		t.Errorf("%d plans for the proxy; those of the replicas:\n%s", others, diff)
	}
}

func TestRunShortenedToFitTheTimeLimitStillEndsWithAPowerLoss(t *testing.T) {
	h := Hunter{Generator: NewGenerator(1, serviceTarget.Layout(), supportsAll)}
	h.Like = NewBaseCase(&plan.Plan{Target: serviceTarget}, 0)
	s := h.generateSession(0, 40*time.Second, Coverage{})
	last := s.Plans[len(s.Plans)-1]
	if len(s.Plans) < 2 || last.Cell != allNodesPowerLossCell || last.Faults[0].UsesStrictModel() ||
		s.minLength() > 40*time.Second {
		t.Errorf("%v: %v", s.Length(), s.Faults)
	}
}

func TestScenarioOverridesOmitSettingsThatDoNotApplyToTheTarget(t *testing.T) {
	for want, p := range map[string]plan.Plan{
		"target.nodes=3 workload.load.rate=50/s expect=[linearizable, no acknowledged write is lost]": {
			Target: plan.Target{Nodes: 3}, Load: plan.Load{Rate: 50},
		},
		"workload.load.rate=50/s expect=[]": {Target: serviceTarget, Load: plan.Load{Kind: plan.HTTPKind, Rate: 50}},
		"expect=[]":                         {Target: serviceTarget, Load: plan.Load{Tool: &plan.Tool{}, Rate: 50}},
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

func TestBareFileNamesAreAdjustedWhenScenarioIsSavedInAnotherDirectory(t *testing.T) {
	dir := t.TempDir()
	files := []string{"compose.yaml", "redis", "db.tar", "load.sql"}
	for _, name := range files {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	const want = "target: {file: ../compose.yaml, images: [../redis, db=../db.tar], client: redis}\n" +
		"workload: {command: pgbench -f ../load.sql -l out.log}\n"
	source := strings.ReplaceAll(want, "../", "")
	if got := RebasePaths([]byte(source), dir, filepath.Join(dir, "out"),
		append(files, "out.log")...); string(got) != want {
		t.Errorf("got %swant %s", got, want)
	}
}
