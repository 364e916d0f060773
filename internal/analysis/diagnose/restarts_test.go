package diagnose

import (
	"testing"

	"brownout/internal/analysis/causes"
	"brownout/internal/run"
)

func TestRestartLastsUntilReadyOrTheNextStart(t *testing.T) {
	var events []run.Event
	for at, kind := range []run.EventType{
		run.NodeStarted, run.NodeReady, // the first start is no restart
		run.NodeOOM, run.NodeStarted, run.NodeOOM, run.NodeStarted, run.NodeReady, // two attempts
		run.NodeReady, run.NodeStarted, run.NodeReady,
	} {
		events = append(events, run.Event{T: int64(at), Type: kind, Node: "n1"})
	}

	var down []run.Span
	for _, r := range findRestarts(events)["n1"] {
		down = append(down, r.downSpans()...)
	}
	assertEqual(t, "down", down, []run.Span{{Start: 3, End: 5}, {Start: 5, End: 6}, {Start: 8, End: 9}})
}

func TestRestartedNodeIsDownUntilItsFirstAnswer(t *testing.T) {
	position := run.Series{Node: "n1", Source: run.ReplicationSource, Name: run.ReplicationPosition}
	sent := run.Series{Node: "n1", Source: "tcp", Name: "client_sent_bytes"}
	sentToPeers := run.Series{Node: "n1", Source: "tcp", Name: "peer_sent_bytes"}
	type samples [][2]float64 // the time and the value
	for _, tt := range []struct {
		name       string
		metric     run.Series
		samples    samples
		recoveries []run.Span
		wantNS     float64
	}{
		{"no answer", sent, samples{{1e9, 5}, {3e9, 5}, {4e9, 5}}, nil, 8e9},
		{"an answer to a client", sent, samples{{1e9, 5}, {3e9, 5}, {4e9, 6}, {5e9, 7}}, nil, 2e9},
		{"an answer of the old process", sent, samples{{1e9, 5}, {3e9, 6}, {4e9, 6}}, nil, 8e9},
		{"an answer since the exit", sent, samples{{1.6e9, 0}, {3e9, 6}}, nil, 1e9},
		{"an answer to a peer", sentToPeers, samples{{3e9, 0}, {4e9, 6}}, nil, 2e9},
		{"an answer to a poll", position, samples{{3e9, 0}}, nil, 1e9},
		{"a poll from before the restart", position, samples{{1.9e9, 0}}, nil, 8e9},
		{"a replay after the answer", position, samples{{3e9, 0}}, []run.Span{{Start: 6e9, End: 9e9}}, 4e9},
	} {
		untilReady := run.Span{Start: 2e9, End: 10e9}
		o := &Observations{
			restarts: map[string][]restart{"n1": {{untilReady, untilReady.End, tt.recoveries}}},
			stalls:   downDuring("n1", run.Span{Start: 1.5e9, End: 2e9}),
			leaders:  run.Leadership{{Node: "n1"}},
		}
		sink := o.answerFinder(tt.metric)
		for _, s := range tt.samples {
			sink(int64(s[0]), s[1])
		}

		down := readDown(nodePeriod{&period{observed: o, Span: untilReady}, "n1"})
		assertEqual(t, tt.name, down.value*float64(untilReady.Length()), tt.wantNS)
	}
}

func TestRecordedRestartsAreDownOnlyForAnOrdinaryFailover(t *testing.T) {
	for name, tt := range map[string]struct {
		first            string
		minDown, maxDown float64 // share of the added latency
	}{
		"slow-votes":    {"disk on n2, n3 (followers)", 0.02, 0.1},
		"quick-restart": {"down on n1 (leader)", 0.95, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			slow := diagnoseRecording(t, name).Slow
			outage := slow[len(slow)-1]
			assertEqual(t, "first cause", outage.Suspects[0].Describe(), tt.first)

			down := 0.0
			for _, s := range outage.Suspects {
				if s.Culprit == run.CulpritDown {
					down += *s.Share
				}
			}
			if down < tt.minDown || down > tt.maxDown {
				t.Errorf("down has a share of %.2f, want %.2f to %.2f", down, tt.minDown, tt.maxDown)
			}
		})
	}
}

func TestOnlyAReplicasTrafficToItsPeersIsAnAnswer(t *testing.T) {
	toPeers := run.Series{Node: "n1", Source: "tcp", Name: "peer_sent_bytes"}
	restarted := map[string][]restart{"n1": {{}}}
	elected := run.Leadership{{Node: "n2"}}
	proxy := map[string]string{"n1": "proxy"}

	for _, tt := range []struct {
		name     string
		observed Observations
		want     bool
	}{
		{"a replica", Observations{restarts: restarted, leaders: elected}, true},
		{"no restart", Observations{leaders: elected}, false},
		{"a system without a leader", Observations{restarts: restarted}, false},
		{"a proxy", Observations{restarts: restarted, leaders: elected, nonReplicaGroups: proxy}, false},
	} {
		assertEqual(t, tt.name, tt.observed.answerFinder(toPeers) != nil, tt.want)
	}
}

func TestAnswerOfAFrozenProcessMayPrecedeTheRestart(t *testing.T) {
	untilReady := run.Span{Start: 2e9, End: 10e9}
	o := &Observations{
		restarts: map[string][]restart{"n1": {{Span: untilReady, firstAnswer: untilReady.End}}},
		stalls:   map[string][]run.StallData{"n1": {stallOf(run.NodeFrozen, run.Span{Start: 1e9, End: 2e9})}},
	}
	o.noteAnswer("n1", run.Span{Start: 1.5e9, End: 3e9})
	assertEqual(t, "first answer", o.restarts["n1"][0].firstAnswer, untilReady.End)
}

func TestWaitForAFailoverCountsForTheExitThatCausedIt(t *testing.T) {
	confined := []run.State{run.Unexplained}
	failover := func(states []run.State) *causes.Trigger {
		return &causes.Trigger{Suspect: run.Suspect{Culprit: run.CulpritDown, Node: "n1"}, States: states}
	}

	for _, tt := range []struct {
		name             string
		trigger, earlier *causes.Trigger // earlier already accounts for the exit
		wantMS           float64         // of the exit's row, which has 20 of 100 ms
	}{
		{"a failover", failover(confined), nil, 100},
		{"a slowdown that outlasts it", failover(nil), nil, 20},
		{"a replay of the log", failover(confined), &causes.Trigger{}, 20},
	} {
		exit := newRow(run.Exited, "n1", 20)
		exit.isCause = true
		exit.trigger = tt.earlier
		f := findingBetween(clusterBreakdown(1e6, nil), clusterBreakdown(101e6, nil))
		f.table = table{rows: []*row{exit}, total: 100e6}

		f.annotate([]*causes.Trigger{tt.trigger})
		assertEqual(t, tt.name, exit.ns/1e6, tt.wantMS)
	}
}

func TestSlowFollowersAreSeveralWithWaitsOfTheirOwn(t *testing.T) {
	base := clusterBreakdown(1e6, nil)
	slowAt := func(nodes ...string) *timeBreakdown {
		measured := measurementsByMeter{}
		for _, node := range nodes {
			measured[[2]string{node, fsyncCallMeter}] = waitMeasurement(30e6)
		}
		return clusterBreakdown(31e6, measured)
	}

	for _, tt := range []struct {
		name     string
		now      *timeBreakdown
		isShared bool
		want     []string
	}{
		{"both", slowAt("n2", "n3"), false, []string{"n2", "n3"}},
		{"one", slowAt("n2"), false, nil},
		{"the host's disk", slowAt("n2", "n3"), true, nil},
	} {
		r := newRow(run.InDisk, "n2", 30)
		r.isShared = tt.isShared
		assertEqual(t, tt.name, tt.now.slowFollowers(r, []*timeBreakdown{tt.now}, base), tt.want)
	}
}
