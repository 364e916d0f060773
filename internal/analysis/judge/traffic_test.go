package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

func TestFaultBetweenReplicasNeedsACluster(t *testing.T) {
	apart := map[string][]string{"client": {"n1", "n2", "n3"}}
	pair := map[string][]string{"n1": {"n2"}}
	formed := map[string][]string{"n1": {"n2", "n3"}}
	leaderless := func(r *fakeRun) { r.plan.Target.Program = &plan.Program{} }
	staleRead := func(r *fakeRun) { r.ops[300].Result = r.ops[5].Value }

	for _, tt := range []struct {
		name, kind, site string
		sentTo           map[string][]string
		change           func(*fakeRun)
		want             run.Reason
		idle             string
		warns            bool
	}{
		{"no cluster", "net.partition", "n1>n2", apart, nil, run.FaultHadNoEffect, "", false},
		{"a node never joined", "net.loss", "n1>n2 n1>n3", pair, nil, run.FaultHadNoEffect, "", false},
		{"the fault spares that node", "net.loss", "n1>n2", pair, nil, run.AllChecksPassed, "", true},
		{"a fault on a node", "disk.delay", "n1", apart, nil, run.AllChecksPassed, "", true},
		{"the clients' link too", "net.delay", "n1>n2 n1>client", apart, nil, run.FaultHadNoEffect, "", false},
		{"no leader", "net.reset", "n1>n2", apart, leaderless, run.FaultHadNoEffect, "", false},
		{"no leader, and one node alone", "net.loss", "n1>n2 n1>n3", pair, leaderless, run.FaultHadNoEffect, "", false},
		{"no leader, and idle clients", "net.loss", "n1>n3 n1>client", pair, leaderless, run.FaultHadNoEffect, "", false},
		{"only the clients' links", "net.delay", "client>n1 n1>client", apart, nil, run.AllChecksPassed, "", true},
		{"an idle link to the clients", "net.delay", "n1>n2 n3>client", formed, nil, run.AllChecksPassed, "", false},
		{"a fault on requests", "http.delay", "n1>n2", apart, nil, run.AllChecksPassed, "", true},
		{"no leader, but clients", "net.delay", "n1>n2 n1>client", apart, leaderless, run.AllChecksPassed, "n1 ↔ n2", true},
		{"two followers", "net.partition", "n2>n3 n3>n2", formed, nil, run.AllChecksPassed, "n2 ↔ n3", false},
		{"only acknowledgements", "net.delay", "n2>n1", formed, nil, run.AllChecksPassed, "", false},
		{"a violation", "net.partition", "n1>n2", apart, staleRead, run.NotLinearizable, "", false},
		{"traffic was not recorded", "net.partition", "n1>n2", nil, nil, run.AllChecksPassed, "", false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newHealthyRun()
			r.plan.Expect = r.plan.Expect[:2]
			r.plan.Faults[0].Kind = tt.kind
			r.event(run.FaultFired).Kind = tt.kind
			r.event(run.FaultFired).Nodes = strings.Fields(tt.site)
			if tt.sentTo != nil {
				data := run.TrafficData{SentTo: tt.sentTo, ConnectedTo: map[string][]string{}}
				r.addEvent(run.Event{T: 12 * s, Type: run.TrafficReport, Data: run.Pack(data)})
			}
			if tt.change != nil {
				tt.change(r)
			}

			res := mustJudge(t, r.files(t))
			judgetest.AssertEqual(t, "reason", res.Reason, tt.want)
			judgetest.AssertEqual(t, "idle links", strings.Join(res.Faults[0].IdleLinks, ", "), tt.idle)
			judgetest.AssertEqual(t, "idle links are named", strings.Contains(res.Faults[0].Why, tt.idle), true)
			judgetest.AssertEqual(t, "no effect", res.Faults[0].Bit == run.EffectAbsent, res.Faults[0].MetNoCluster())
			judgetest.AssertEqual(t, "warning", strings.Contains(strings.Join(res.Warnings, " "), "exchanged no data"),
				tt.warns)
		})
	}
}

func TestFaultOnUnusedLinksIsNoPass(t *testing.T) {
	for _, tt := range []struct {
		name, site string
		wereUsed   any
		want       run.Reason
	}{
		{"a link to a cache", "n1>cache", false, run.FaultHadNoEffect},
		{"a used one", "n1>cache", true, run.AllChecksPassed},
		{"a run from before the count", "n1>cache", nil, run.AllChecksPassed},
		{"between replicas", "n2>n3 n2>cache", false, run.AllChecksPassed},
		{"to brownout's clients", "n1>client n2>client", false, run.AllChecksPassed},
		{"to a node that the load does not address", "client>n1", false, run.FaultHadNoEffect},
	} {
		r := newHealthyRun()
		r.plan.Expect = r.plan.Expect[:2]
		r.plan.Faults[0].Kind = "net.delay"
		r.event(run.FaultFired).Kind = "net.delay"
		r.event(run.FaultFired).Nodes = strings.Fields(tt.site)
		r.event(run.FaultMeasured).Measured = map[string]any{run.LinksUsedKey: tt.wereUsed}

		judgetest.AssertEqual(t, tt.name, mustJudge(t, r.files(t)).Reason, tt.want)
	}
}
