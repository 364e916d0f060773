package diagnose

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestRemedyFitsTheWaitsOfTheDelay(t *testing.T) {
	on := func(state run.State, wait string) siteDelay { return delayOfParts(state, parsePart(1, wait)) }
	inLoop := func(state run.State, wait string) siteDelay {
		return delayOfParts(state, partInQueue(1, wait, run.QueueEventLoop))
	}
	const (
		behindCall = "blocked/request peer peer=db"
		addWorkers = "add workers or raise the connection limit"
		offTheLoop = "take the file I/O off the event loop"
	)
	for _, tt := range []struct {
		name      string
		delay     siteDelay
		grew      run.Factor
		wantStart string // "" if the general remedy applies
	}{
		{"extra calls", on(inExtraCalls, "peer"), run.FactorCount, "make fewer calls"},
		{"more fsyncs", on(run.InDisk, "disk/sync"), run.FactorCount, "sync less often"},
		{"slower fsyncs", on(run.InDisk, "disk/sync"), run.FactorCost, ""},
		{"a higher count outside the disk", on(run.OnDownstream, "peer"), run.FactorCount, ""},
		{"file I/O in an event loop", inLoop(run.InDisk, "unread disk"), "", offTheLoop},
		{"a slower disk under an event loop", inLoop(run.InDisk, "unread disk"), run.FactorCost, ""},
		{"file I/O in a thread", on(run.InDisk, "disk"), "", ""},
		{"GC in an event loop", inLoop(run.InGC, "unread cpu"), "", ""},
		{"a codec in an event loop", inLoop(run.InCodec, "unread cpu"), "", "encode and decode less"},
		{"a codec in a thread", on(run.InCodec, "cpu"), "", ""},
		{"CPU work in an event loop", inLoop(run.OnCPU, "unread cpu"), "", "make this work cheaper, or move it off"},
		{
			"CPU work under the GIL", delayOfParts(run.OnCPU, partInQueue(1, "blocked in=futex", run.QueueGIL)), "",
			"make this work cheaper, or run more processes",
		},
		{"a call in an event loop", inLoop(run.Queued, "unread peer peer=db"), "", "do not block the event loop"},
		{"a sleep in an event loop", inLoop(run.AsleepInProgram, "unread blocked/timer"), "", "do not sleep"},
		{"a sleep in a thread", on(run.AsleepInProgram, "blocked/timer"), "", ""},
		{"calls that take turns", on(run.Queued, "queued peer peer=db"), "", "let more calls run at once"},
		{"a queue in the program without calls", on(run.Queued, "queued cpu"), "", addWorkers},
		{"a full event loop", inLoop(run.Queued, "unread cpu"), "", addWorkers},
		{"workers in calls", on(run.Queued, "unread peer peer=db"), "", "add workers, or enlarge the pool"},
		{"workers that wait for clients", on(run.Queued, "unread blocked/client"), "", addWorkers},
		{"a pool", on(run.OnLocks, behindCall+" in=pool"), "", "enlarge the pool"},
		{"a channel", on(run.OnLocks, "blocked/request in=channel"), "", "raise the limit that the channel"},
		{"a mutex around a call", on(run.OnLocks, behindCall+" in=mutex"), "", "do not hold the mutex"},
		{"a mutex around CPU work", on(run.OnLocks, "blocked/request cpu in=mutex"), "", ""},
		{"a lock around a call", on(run.OnLocks, behindCall), "", "do not hold the lock"},
		{"a lock around a call in an event loop", inLoop(run.OnLocks, behindCall), "", "do not hold the lock"},
	} {
		got := analysisOfOneNode(&nodeTraffic{}, &nodeTraffic{}).remedyFor(tt.delay, tt.grew)
		if !strings.HasPrefix(got, tt.wantStart) || (tt.wantStart == "" && got != "") {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.wantStart)
		}
	}
}

func TestRemedyForQueueBehindCallsMentionsThePeerOnlyWithoutBaseline(t *testing.T) {
	const remedy = "enlarge the pool, or return its connections sooner"
	behindCalls := delayOfParts(run.OnLocks, parsePart(1, "blocked/request peer peer=db in=pool"))
	unknownHolder := delayOfParts(run.OnLocks, parsePart(1, "blocked/request in=pool"))
	r := analysisOfOneNode(&nodeTraffic{}, &nodeTraffic{})
	assertEqual(t, "with a baseline", r.remedyForQueue(behindCalls), remedy)
	r.before = nil
	assertEqual(t, "without a baseline", r.remedyForQueue(behindCalls),
		remedy+"; if the calls to db are slower than usual, repair that first")
	assertEqual(t, "without calls", r.remedyForQueue(unknownHolder), remedy)
}

func TestRemedyForCongestionDependsOnTheQueueOfTheLink(t *testing.T) {
	for _, tt := range []struct {
		name        string
		congestedMS float64 // of 100 ms
		queueDelay  float64
		baseline    *nodeTraffic
		want        string
	}{
		{"a full link", 15, 1e6, &nodeTraffic{}, remedySendLess},
		{"a short queue", 15, 0.9e6, &nodeTraffic{}, ""},
		{"little congestion", 14, 1e6, &nodeTraffic{}, ""},
		{"no baseline", 15, 0, nil, remedySendLess + "; if it loses packets, repair it"},
		{"little congestion and no baseline", 14, 0, nil, ""},
	} {
		c := delayOfParts(run.OnLink, parsePart(100-tt.congestedMS, "peer"), parsePart(tt.congestedMS, "unsent/congestion"))
		c.peer = "db"
		r := analysisOfOneNode(tt.baseline, &nodeTraffic{})
		r.now.links = statsByLink{newLinkEnds("n1", "db"): {queueDelay: tt.queueDelay}}
		assertEqual(t, tt.name, r.remedyFor(c, ""), tt.want)
	}
}

func TestLeaderRemedyIsAddedOnlyIfMovingTheLeaderHelps(t *testing.T) {
	o := &Observations{nodes: map[string]nodeMetrics{"n1": {"runtime.raft_role": gaugeFrom(0, 2)}}}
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
