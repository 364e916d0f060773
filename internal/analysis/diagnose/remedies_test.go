package diagnose

import (
	"regexp"
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestRemedyFitsTheWaitsOfTheDelay(t *testing.T) {
	on := func(state run.State, wait string) siteDelay { return delayOfParts(state, parsePart(1, wait)) }
	inLoop := func(state run.State, wait string) siteDelay {
		return delayOfParts(state, partInQueue(1, wait, run.QueueEventLoop))
	}
	const behindCall = "blocked/request peer peer=db"
	for _, tt := range []struct {
		delay siteDelay
		grew  run.Factor
		want  string // a pattern for the whole remedy; "" if the general remedy applies
	}{
		{on(inExtraCalls, "peer"), run.FactorCount, "roll back.*batch them"},
		{on(run.InDisk, "disk/sync"), run.FactorCount, "sync less often.*"},
		{on(run.InDisk, "disk"), "", ""},
		{on(run.OnDownstream, "peer"), run.FactorCount, ""},
		{on(run.OnDownstream, "peer/connect"), "", "check the peer's listen backlog.*"},
		{on(run.OnLink, "peer/connect"), "", ""},
		{on(run.OnLink, "unsent/nagle"), "", "turn on.*TCP_NODELAY.*"},
		{inLoop(run.InDisk, "unread disk"), "", "repair the disk.*off the event loop"},
		{inLoop(run.InDisk, "unread disk"), run.FactorCost, ""},
		{inLoop(run.InGC, "unread cpu"), "", ""},
		{inLoop(run.InCodec, "unread cpu"), "", ".*large messages.*off the event loop"},
		{inLoop(run.AsleepInProgram, "unread blocked/timer"), "", "find what.*off the event loop"},
		{inLoop(run.OnCPU, "unread cpu"), "", "find the requests or the setting.*off the event loop"},
		{delayOfParts(run.OnCPU, partInQueue(1, "blocked", run.QueueGIL)), "", "find.*do not help"},
		{on(run.OnCPU, "blocked/request cpu in=futex"), "", "find.*do not help"},
		{on(run.OnCPU, "unread cpu in=futex"), "", "find.*more processes"},
		{on(run.OnCPU, "blocked/thread cpu in=pipe"), "", "find.*more processes"},
		{on(run.OnCPU, "cpu/child"), "", "find.*child process.*"},
		{on(run.OnCPU, "blocked/thread cpu in=child"), "", "find.*child process.*"},
		{on(run.Queued, "unread blocked/client"), "", "add workers.*shed load"},
		{on(run.Queued, "unread peer peer=db"), "", "add workers.*shed load; in your own code.*"},
		{on(run.OnLocks, "blocked/request blocked/client"), "", "find the client.*commit sooner"},
		{on(run.OnLocks, behindCall+" in=pool"), "", "enlarge the pool.*"},
		{on(run.OnLocks, "blocked/request in=channel"), "", "enlarge the pool.*less often"},
		{on(run.OnLocks, behindCall), "", "run the request or job.*during a call"},
		{on(run.OnLocks, "blocked/request cpu in=mutex"), "", ""},
	} {
		got := analysisOfOneNode(&nodeTraffic{}, &nodeTraffic{}).remedyFor(tt.delay, tt.grew)
		if !regexp.MustCompile("^" + tt.want + "$").MatchString(got) {
			t.Errorf("%s, %s: got %q, want %q", tt.delay.state, tt.delay.waits[0], got, tt.want)
		}
	}
}

func TestRemedyForAKnownServerComesFirstIfItsOwnWorkIsTheCause(t *testing.T) {
	postgres, _ := run.ProgramRemedyFor("postgres", run.CulpritCPU)
	for _, tt := range []struct {
		program      string
		state        run.State
		traced, want string
	}{
		{"postgres", run.OnCPU, "traced", postgres.Action},
		{"postgres", run.Runnable, "", ""},
		{"app", run.OnCPU, "traced", "traced"},
		{"app", run.OnCPU, "", remedyComputeLess},
		{"app", run.InDisk, "", ""},
	} {
		s := run.Suspect{Culprit: culprits[tt.state], Node: "n1", Remedy: tt.traced}
		f := &finding{programs: map[string]string{"n1": tt.program}}
		f.chooseRemedy(&s, &row{delaySite: delaySite{state: tt.state}})
		assertEqual(t, tt.program+" "+string(tt.state), s.Remedy, tt.want)
	}
}

func TestLeaderIsMovedOnlyIfAFollowerHasAHealthyDisk(t *testing.T) {
	o := &Observations{leaders: run.Leadership{{Node: "n1"}}}
	for wait, want := range map[float64]bool{4e6: true, 4.1e6: false} {
		a := clusterBreakdown(1, measurementsByMeter{
			{"n1", fsyncCallMeter}: waitMeasurement(10e6),
			{"n2", fsyncCallMeter}: waitMeasurement(10e6),
			{"n3", fsyncCallMeter}: waitMeasurement(wait),
		})
		s := o.withLeaderRemedy(run.Suspect{Culprit: run.CulpritDisk, Node: "n1", Role: roleLeader}, a)
		assertEqual(t, formatNS(wait), strings.Contains(s.Remedy, "healthy disk"), want)
	}
}

func TestCongestionAloneDoesNotShowThatALinkIsFull(t *testing.T) {
	for _, tt := range []struct {
		name        string
		congestedMS float64 // of 100 ms
		baseline    *nodeTraffic
		want        string
	}{
		{"a baseline", 15, &nodeTraffic{}, ""},
		{"no baseline", 15, nil, remedySendLess + "; if it loses packets, repair it"},
		{"little congestion and no baseline", 14, nil, ""},
	} {
		c := delayOfParts(run.OnLink, parsePart(100-tt.congestedMS, "peer"), parsePart(tt.congestedMS, "unsent/congestion"))
		c.peer = "db"
		r := analysisOfOneNode(tt.baseline, &nodeTraffic{})
		r.now.links = statsByLink{newLinkEnds("n1", "db"): {queueDelay: 5e6}} // as with jitter
		assertEqual(t, tt.name, r.remedyFor(c, ""), tt.want)
	}
}

func TestLeaderRemedyIsAddedOnlyIfMovingTheLeaderHelps(t *testing.T) {
	o := &Observations{leaders: run.Leadership{{Node: "n1"}}}
	for _, tt := range []struct {
		name    string
		suspect run.Suspect
		want    string
	}{
		{"a pause", run.Suspect{Culprit: run.CulpritPause}, "repair it; meanwhile, fail over"},
		{"a cause that moves with the leader", run.Suspect{Culprit: run.CulpritLocks}, "repair it"},
		{"more fsyncs", run.Suspect{Culprit: run.CulpritDisk, Grew: run.FactorCount}, "repair it"},
		{"the host's disk", run.Suspect{Culprit: run.CulpritDisk, Shared: true}, "repair it"},
	} {
		s := tt.suspect
		s.Node = "n1"
		s.Role = roleLeader
		s.Remedy = "repair it"
		assertEqual(t, tt.name, o.withLeaderRemedy(s, clusterBreakdown(1, nil)).Remedy, tt.want)
	}
}

func TestOnlyALongLinkGetsTheAdviceToMoveCloser(t *testing.T) {
	o := &Observations{leaders: run.Leadership{{Node: "n1"}}}
	for _, tt := range []struct {
		name       string
		row        row
		suspect    run.Suspect
		wantCloser bool
	}{
		{name: "a delay", wantCloser: true},
		{name: "a queue that probes measured", suspect: run.Suspect{Queueing: run.Queueing{Queue: run.QueueBandwidth}}},
		{name: "congestion that the tracer measured", suspect: run.Suspect{Remedy: remedySendLess}},
		{name: "traffic of other processes", row: row{loadsHost: true}},
	} {
		s, r := tt.suspect, tt.row
		s.Culprit, s.Node, s.Role = run.CulpritNetwork, "n1", roleLeader
		r.state = run.OnLink
		f := findingBetween(nil, clusterBreakdown(1, nil))

		f.chooseRemedy(&s, &r)
		assertEqual(t, tt.name, strings.Contains(o.withLeaderRemedy(s, f.now).Remedy, "closer"), tt.wantCloser)
	}
}
