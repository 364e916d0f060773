package judge

import (
	"strings"
	"testing"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/history"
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

// The load goes to the leader n2, and the fault lasts from 5 s to 8 s. The meter has seen packets on the fault's links.
func TestFaultThatOnlyUntimedRequestsMetIsNotVerified(t *testing.T) {
	const followers = "client>n1 client>n3"
	const beforeFault, duringFault, afterFault = 100, 300, 500 // indexes of operations
	routedTo := func(endpoints string) func(*fakeRun) {
		return func(r *fakeRun) { r.plan.Load.Endpoints = endpoints }
	}
	answeredByN1 := func(i int) func(*fakeRun) {
		return func(r *fakeRun) { r.ops[i].Node = "n1" }
	}
	failedAt := func(node string) func(*fakeRun) {
		return func(r *fakeRun) {
			r.ops[duringFault].Outcome = history.Fail
			r.ops[duringFault].Result = nil
			r.ops[duringFault].Node = node
		}
	}
	resent := func(r *fakeRun) {
		r.ops[duringFault].Resent = &history.Resent{Sends: 2, FirstAnswer: r.ops[duringFault].Call + 1}
	}
	instant := func(r *fakeRun) { r.event(run.FaultHealed).T = r.event(run.FaultFired).T + ms }

	for _, tt := range []struct {
		name, kind, site string
		change           func(*fakeRun)
		want             run.Bit
	}{
		{"a delay to the followers", "net.delay", followers, nil, run.EffectAbsent},
		{"a delay from a follower", "net.delay", "n1>client", nil, run.EffectAbsent},
		{"a bandwidth limit", "net.rate", followers, nil, run.EffectAbsent},
		{"loss", "net.loss", followers, nil, run.EffectAbsent},
		{"a partition", "net.partition", "client>n1 n1>client", nil, run.EffectAbsent},
		{"half-open connections", "net.halfopen", followers, nil, run.EffectAbsent},
		{"a reset", "net.reset", followers, instant, run.EffectAbsent},
		{"a load on another node", "net.delay", followers, routedTo("n2"), run.EffectAbsent},
		{"a former leader", "net.delay", followers, answeredByN1(beforeFault), run.EffectAbsent},
		{"a later leader", "net.delay", followers, answeredByN1(afterFault), run.EffectAbsent},
		{"an error of the leader", "net.delay", followers, failedAt("n2"), run.EffectAbsent},

		{"the leader", "net.delay", "client>n2", nil, run.EffectVerified},
		{"all nodes", "net.delay", followers + " client>n2", nil, run.EffectVerified},
		{"an isolated follower", "net.partition", "client>n1 n1>client n1>n2 n2>n1", nil, run.EffectVerified},
		{"a failover", "net.delay", followers, answeredByN1(duringFault), run.EffectVerified},
		{"a request that failed there", "net.partition", followers, failedAt("n1"), run.EffectVerified},
		{"a request that found no node", "net.partition", followers, failedAt(""), run.EffectVerified},
		{"a request that tried several nodes", "net.partition", followers, resent, run.EffectVerified},
		{"a request after a reset", "net.reset", followers, answeredByN1(afterFault), run.EffectVerified},
		{"a named node that redirects", "net.delay", followers, routedTo("n1"), run.EffectVerified},
		{"any node", "net.delay", followers, routedTo(plan.RouteAny), run.EffectVerified},
		{"round robin", "net.delay", followers, routedTo(plan.RouteRoundRobin), run.EffectVerified},
		{"the nearest node", "net.delay", followers, routedTo("nearest"), run.EffectVerified},
		{"a client program's choice", "net.delay", followers, routedTo("client"), run.EffectVerified},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRunWithFaultOnUsedLinks(tt.kind, tt.site)
			if tt.change != nil {
				tt.change(r)
			}

			res := mustJudge(t, r.files(t))
			f := res.Faults[0]
			wasMissed := tt.want == run.EffectAbsent
			judgetest.AssertEqual(t, "effect", f.Bit, tt.want)
			judgetest.AssertEqual(t, "inconclusive", res.Reason == run.FaultHadNoEffect, wasMissed)
			judgetest.AssertEqual(t, "remedy", strings.Contains(f.Remedy, "workload.endpoints"), wasMissed)
		})
	}
}

func TestLoadOfWatchersProxiesAndToolsMeetsAFault(t *testing.T) {
	watcher := func(node string) func(*record.Record) {
		return func(rec *record.Record) {
			rec.BackgroundOps.Add(&history.Op{Kind: history.Watch, Phase: history.Background, Node: node})
		}
	}
	proxies := func(rec *record.Record) {
		rec.Plan.Load.Endpoints = "proxy"
		rec.Nodes = plan.Layout{{Name: "n1", Group: "proxy"}, {Name: "n2", Group: "proxy"}}
	}

	for _, tt := range []struct {
		name      string
		change    func(*record.Record)
		wasMissed bool
	}{
		{"a watcher on another node", watcher("n2"), true},
		{"a watcher on that node", watcher("n1"), false},
		{"a group of proxies", proxies, false},
		{"a load tool", func(rec *record.Record) { rec.Plan.Load.Tool = &plan.Tool{} }, false},
	} {
		rec := judgetest.NewBareRecord(t)
		rec.Plan.Load.Endpoints = "leader"
		rec.MeasuredOps.Add(&history.Op{Kind: history.Put, Due: 6 * s, Call: 6 * s, Return: 7 * s, Node: "n2"})
		tt.change(rec)

		f := run.Fault{Kind: "net.delay", Nodes: []string{"client>n1"}, Bit: run.EffectVerified, End: 8 * s}
		judgetest.AssertEqual(t, tt.name, missedOwnLoad(rec, f), tt.wasMissed)
	}
}

// newRunWithFaultOnUsedLinks returns a run whose load goes to the leader, and which reads n1 once during its fault.
func newRunWithFaultOnUsedLinks(kind, site string) *fakeRun {
	r := newHealthyRun()
	r.plan.Expect = r.plan.Expect[:2]
	r.plan.Load.Endpoints = "leader"
	r.plan.Faults[0].Kind = kind
	r.event(run.FaultFired).Kind = kind
	r.event(run.FaultFired).Nodes = strings.Fields(site)
	r.event(run.FaultMeasured).Measured = map[string]any{run.LinksUsedKey: true}

	read := r.ops[303]
	read.ID = history.AuditIDBase + 1
	read.Client = 200
	read.Phase = history.Background
	read.Node = "n1"
	r.ops = append(r.ops, read)
	return r
}

func TestViolationAmongReplicasWithoutContactIsInconclusive(t *testing.T) {
	apart := map[string][]string{"client": {"n1", "n2", "n3"}}
	formed := map[string][]string{"n1": {"n2", "n3"}}
	const beforeFault, afterFault = 99, 450 // indexes of reads

	for _, tt := range []struct {
		name      string
		sentTo    map[string][]string
		staleRead int
		endpoints string
		want      run.Reason
	}{
		{"no contact", apart, beforeFault, "any", run.NoCluster},
		{"one cluster", formed, beforeFault, "any", run.NotLinearizable},
		{"a fault came first", apart, afterFault, "any", run.NotLinearizable},
		{"the client program may replicate", apart, beforeFault, "client", run.NotLinearizable},
	} {
		r := newHealthyRun()
		r.plan.Target.Program = &plan.Program{}
		r.plan.Load.Endpoints = tt.endpoints
		r.ops[tt.staleRead].Result = r.ops[5].Value
		data := run.TrafficData{SentTo: tt.sentTo, ConnectedTo: map[string][]string{}}
		r.addEvent(run.Event{T: 12 * s, Type: run.TrafficReport, Data: run.Pack(data)})

		judgetest.AssertEqual(t, tt.name, mustJudge(t, r.files(t)).Reason, tt.want)
	}
}

// A result must not accuse the store in a part, if its verdict does not.
func TestNoPartOfAResultFailsIfTheReplicasFormedNoCluster(t *testing.T) {
	const staleRead = 99 // before the fault
	r := newHealthyRun()
	r.plan.Target.Program = &plan.Program{}
	r.ops[staleRead].Result = r.ops[5].Value
	data := run.TrafficData{SentTo: map[string][]string{"client": {"n1", "n2", "n3"}}, ConnectedTo: map[string][]string{}}
	r.addEvent(run.Event{T: 12 * s, Type: run.TrafficReport, Data: run.Pack(data)})

	res := mustJudge(t, r.files(t))
	linearizable := res.Expectations[0]
	judgetest.AssertEqual(t, "the expectation's verdict", linearizable.Verdict, run.Inconclusive)
	judgetest.AssertEqual(t, "the expectation's reason", linearizable.Reason, run.NoCluster)
	judgetest.AssertEqual(t, "the consistency", res.Consistency.Verdict, "unknown")
	judgetest.AssertEqual(t, "the violations", len(res.Consistency.Violations), 0)
	judgetest.AssertEqual(t, "the check that is blamed", res.WhyParts.Check, "")
	judgetest.AssertEqual(t, "the durability, which found no loss", res.Durability.Verdict, "ok")
	judgetest.AssertEqual(t, "the warnings, which need not repeat the reason", len(res.Warnings), 0)
}
