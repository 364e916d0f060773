package diagnose

import (
	"slices"

	"brownout/internal/run"
)

// A restart is the time from a new start of a node's process until the node was ready, or was started once more. A node
// is ready only once the cluster has a leader, so it may be up for most of that time.
type restart struct {
	run.Span
	firstAnswer int64      // of any kind, even a refusal; End if none was seen
	recoveries  []run.Span // in which the node logged that it replayed its log or loaded its data
}

// downSpans returns the parts of the restart in which the node did not answer yet, or was recovering.
func (r restart) downSpans() []run.Span {
	down := []run.Span{{Start: r.Start, End: r.firstAnswer}}
	for _, s := range r.recoveries {
		down = append(down, run.Span{Start: max(s.Start, r.Start), End: min(s.End, r.End)})
	}
	return joinSpans(down, 0)
}

// findRestarts returns the restarts of each node, without any answers.
func findRestarts(events []run.Event) map[string][]restart {
	out := map[string][]restart{}
	since := map[string]int64{}
	served := map[string]bool{}
	for _, e := range events {
		if e.Type != run.NodeStarted && e.Type != run.NodeReady {
			continue
		}
		if start, waiting := since[e.Node]; waiting {
			out[e.Node] = append(out[e.Node], restart{Span: run.Span{Start: start, End: e.T}, firstAnswer: e.T})
			delete(since, e.Node)
		}

		if e.Type == run.NodeReady {
			served[e.Node] = true
		} else if served[e.Node] {
			since[e.Node] = e.T
		}
	}
	return out
}

// readRestarts sets o.restarts from the events and the nodes' logs.
func (o *Observations) readRestarts(events []run.Event) {
	o.restarts = findRestarts(events)
	for node, restarts := range o.restarts {
		for i, r := range restarts {
			restarts[i].recoveries = o.causes.Recoveries(node, r.Span)
		}
	}
}

// answerFinder returns a sink that notes the answers of a restarted node, or nil if the metric does not show any.
func (o *Observations) answerFinder(id run.Series) run.Sink {
	if len(o.restarts[id.Node]) == 0 {
		return nil
	}

	// Some stores, such as etcd, answer only their peers until they have a leader. Any other program may call its
	// dependencies long before it is up.
	isReplica := len(o.leaders) > 0 && o.nonReplicaGroups[id.Node] == ""
	isPolled := id.Source == run.ReplicationSource && id.Name == run.ReplicationPosition

	switch name := id.Source + "." + id.Name; {
	case isPolled:
		return func(t int64, _ float64) { o.noteAnswer(id.Node, run.Span{Start: t - sampleInterval, End: t}) }
	case name == "tcp.client_sent_bytes", name == "tcp.peer_sent_bytes" && isReplica:
		var lastTime int64
		var lastBytes float64
		return func(t int64, bytes float64) {
			if bytes > lastBytes {
				o.noteAnswer(id.Node, run.Span{Start: lastTime, End: t})
			}
			lastTime, lastBytes = t, bytes
		}
	}
	return nil
}

// noteAnswer records that a node answered at some time in s, unless the answer may have come from its previous process.
func (o *Observations) noteAnswer(node string, s run.Span) {
	hadNoProcess := func(d run.StallData) bool { return d.Kind == run.NodeDown && d.Contains(s.Start) }
	for i, r := range o.restarts[node] {
		isEarlier := s.End > r.Start && s.End < r.firstAnswer
		if isEarlier && (s.Start >= r.Start || slices.ContainsFunc(o.stalls[node], hadNoProcess)) {
			o.restarts[node][i].firstAnswer = s.End
		}
	}
}

// readDown measures the time in which a node had no process, or one that was not up yet.
func readDown(w nodePeriod) measurement {
	down := w.recordedStalls(run.NodeDown)
	for _, r := range w.observed.restarts[w.node] {
		down = append(down, r.downSpans()...)
	}
	return w.measureStalls(down, w.observed.stalls != nil)
}
