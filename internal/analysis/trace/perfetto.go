package trace

import "fmt"

// A Perfetto is a trace in the Chrome trace event format, which
// ui.perfetto.dev and chrome://tracing open. Times are in µs.
type Perfetto struct {
	TraceEvents []PerfettoEvent `json:"traceEvents"`
	Unit        string          `json:"displayTimeUnit"`
}

// A PerfettoEvent is one event of a Chrome trace: either a stage of a request, or metadata that names a process or
// track.
type PerfettoEvent struct {
	Name  string         `json:"name"`
	Phase string         `json:"ph"`
	TS    float64        `json:"ts"`
	Dur   float64        `json:"dur,omitempty"`
	PID   int            `json:"pid"`
	TID   int64          `json:"tid"`
	Args  map[string]any `json:"args,omitempty"`
}

// maxLanes is an upper bound on the number of tracks that one request needs: for the critical path, the leader's log
// and each follower.
const maxLanes = 1 << 8

// NewPerfetto returns one Chrome trace with a process for each node, and a track for each [lane] of each request. The
// slices of a track are sequential or nested, as viewers require.
func NewPerfetto(traces []*RequestTrace) Perfetto {
	p := Perfetto{TraceEvents: []PerfettoEvent{}, Unit: "ns"}
	pids := map[string]int{}
	type track struct {
		pid int
		tid int64
	}
	named := map[track]bool{}
	slice := func(node, name string, tid int64, s Stage, args map[string]any) {
		at := track{pids[node], tid}
		if at.pid == 0 {
			at.pid = len(pids) + 1
			pids[node] = at.pid
			p.TraceEvents = append(p.TraceEvents,
				PerfettoEvent{Name: "process_name", Phase: "M", PID: at.pid, Args: map[string]any{"name": node}})
		}
		if !named[at] {
			named[at] = true
			p.TraceEvents = append(p.TraceEvents, PerfettoEvent{
				Name: "thread_name", Phase: "M", PID: at.pid, TID: tid,
				Args: map[string]any{"name": name},
			})
		}
		us := func(ns int64) float64 { return float64(ns) / 1000 }
		p.TraceEvents = append(p.TraceEvents, PerfettoEvent{
			Name: s.Name, Phase: "X", TS: us(s.Start),
			Dur: us(s.Length()), PID: at.pid, TID: tid, Args: args,
		})
	}
	for i, s := range traces {
		for j, l := range s.splitIntoLanes() {
			tid := int64(i*maxLanes + j + 1)
			name := fmt.Sprintf("op %d", s.Op.ID)
			if l.name == "" {
				_, end := l.bounds()
				end = max(end, s.Op.Return) // the nodes' timestamps may disagree slightly with the client's
				slice("client", name, tid,
					Stage{Name: fmt.Sprintf("%s %s", s.Op.Kind, s.Op.Key), Node: "client", Start: s.Op.Due, End: end},
					map[string]any{"op": s.Op.ID, "outcome": s.Op.Outcome, "node": s.Node, "index": s.Index})
			} else {
				name += ", " + l.name
			}
			for _, st := range l.stages {
				slice(st.Node, name, tid, st, nil)
			}
		}
	}
	return p
}
