package diagnose

import (
	"testing"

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
			restarts:     map[string][]restart{"n1": {{untilReady, untilReady.End, tt.recoveries}}},
			stalls:       downDuring("n1", run.Span{Start: 1.5e9, End: 2e9}),
			leaderEvents: []run.Event{{Node: "n1"}},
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
