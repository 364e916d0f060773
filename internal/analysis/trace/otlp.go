package trace

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// A lane is a sequence of a request's stages that do not overlap in time, so that a trace viewer can draw them in one
// row. The lane of the critical path has no name.
type lane struct {
	name   string
	node   string
	stages []Stage
}

// bounds returns the earliest start and the latest end of the lane's stages.
func (l lane) bounds() (start, end int64) {
	for i, st := range l.stages {
		if i == 0 {
			start = st.Start
		}
		start, end = min(start, st.Start), max(end, st.End)
	}
	return start, end
}

// splitIntoLanes splits the stages of a request into non-overlapping sequences: first the critical path, then the
// stages of the leader's log and of each follower that are not on the critical path. No stage is in two lanes.
func (t *RequestTrace) splitIntoLanes() []lane {
	out := []lane{{stages: t.Stages}}
	addOffPathLane := func(name, node, prefix string, stages []Stage) {
		l := lane{name: name, node: node}
		for _, st := range stages {
			st.Name = prefix + st.Name
			// Match by end time only: on the critical path a stage starts later if the previous stage had not ended
			// yet.
			waitedFor := slices.ContainsFunc(t.Stages,
				func(w Stage) bool { return w.Name == st.Name && w.Node == st.Node && w.End == st.End })
			if !waitedFor && st.Length() > 0 {
				l.stages = append(l.stages, st)
			}
		}
		if l.stages != nil {
			out = append(out, l)
		}
	}
	addOffPathLane("leader's log", t.Node, "leader's log: ", t.Log)
	for _, c := range t.Replications {
		addOffPathLane("copy to "+c.Node, c.Node, "follower: ", c.Stages)
	}
	return out
}

// OTLP is a trace in the JSON encoding of the OpenTelemetry protocol (trace/v1), for a collector's /v1/traces.
type OTLP struct {
	ResourceSpans []otlpResource `json:"resourceSpans"`
}

type otlpResource struct {
	Resource   otlpAttributes `json:"resource"`
	ScopeSpans []otlpScope    `json:"scopeSpans"`
}

type otlpScope struct {
	Scope struct {
		Name string `json:"name"`
	} `json:"scope"`
	Spans []otlpSpan `json:"spans"`
}

type otlpSpan struct {
	TraceID    string          `json:"traceId"`
	SpanID     string          `json:"spanId"`
	ParentID   string          `json:"parentSpanId,omitempty"`
	Name       string          `json:"name"`
	Kind       int             `json:"kind"` // OTLP span kind: 1 is internal, 3 is client
	Start      string          `json:"startTimeUnixNano"`
	End        string          `json:"endTimeUnixNano"`
	Attributes []otlpAttribute `json:"attributes,omitempty"`
	Links      []otlpLink      `json:"links,omitempty"`
}

type otlpLink struct {
	TraceID string `json:"traceId"`
	SpanID  string `json:"spanId"`
}

type otlpAttributes struct {
	Attributes []otlpAttribute `json:"attributes"`
}

type otlpAttribute struct {
	Key   string    `json:"key"`
	Value otlpValue `json:"value"`
}

type otlpValue struct {
	String *string `json:"stringValue,omitempty"`
	Int    *string `json:"intValue,omitempty"` // 64-bit integers are strings in JSON
}

// NumSpans returns the number of spans in the document.
func (o OTLP) NumSpans() (n int) {
	for _, r := range o.ResourceSpans {
		for _, s := range r.ScopeSpans {
			n += len(s.Spans)
		}
	}
	return n
}

// NewOTLP returns one OpenTelemetry document with a trace for each request, rooted in the client's call. id names the
// run, and zero is its wall-clock start. Work that outlasts the response, such as replication to a slow follower, is a
// separate tree linked to the request, because viewers move spans that outlast their parents.
func NewOTLP(id string, zero time.Time, traces []*RequestTrace) OTLP {
	text := func(k, v string) otlpAttribute { return otlpAttribute{k, otlpValue{String: &v}} }
	number := func(k string, v int64) otlpAttribute {
		s := strconv.FormatInt(v, 10)
		return otlpAttribute{k, otlpValue{Int: &s}}
	}
	digest := func(n int, parts ...any) string {
		sum := sha256.Sum256(fmt.Append(nil, parts...))
		return hex.EncodeToString(sum[:n])
	}
	at := func(ns int64) string { return strconv.FormatInt(zero.UnixNano()+ns, 10) }
	byNode := map[string][]otlpSpan{}
	nodes := []string{}
	add := func(node string, s otlpSpan) {
		if byNode[node] == nil {
			nodes = append(nodes, node)
		}
		byNode[node] = append(byNode[node], s)
	}
	for _, s := range traces {
		traceID := digest(16, id, s.Op.ID)
		root := digest(8, id, s.Op.ID, "root")
		i := 0
		for _, l := range s.splitIntoLanes() {
			start, end := l.bounds()
			parent := root
			switch {
			case l.name == "":
				add("client", otlpSpan{
					TraceID: traceID, SpanID: root, Name: fmt.Sprintf("%s %s", s.Op.Kind, s.Op.Key), Kind: 3,
					Start: at(s.Op.Due), End: at(max(s.Op.Return, end)),
					Attributes: []otlpAttribute{
						number("brownout.op", s.Op.ID),
						text("brownout.outcome", string(s.Op.Outcome)), text("db.node", s.Node), number("raft.index",
							int64(s.Index)), number("raft.term", int64(s.Term)),
					},
				})
			case end > s.Op.Return:
				parent = digest(8, id, s.Op.ID, l.name)
				add(l.node, otlpSpan{
					TraceID: traceID, SpanID: parent, Name: l.name, Kind: 1, Start: at(start),
					End: at(end), Links: []otlpLink{{traceID, root}},
				})
			}
			for _, st := range l.stages {
				add(st.Node, otlpSpan{
					TraceID: traceID, SpanID: digest(8, id, s.Op.ID, i), ParentID: parent,
					Name: st.Name, Kind: 1, Start: at(st.Start), End: at(st.End),
				})
				i++
			}
		}
	}
	out := OTLP{ResourceSpans: []otlpResource{}}
	for _, node := range nodes {
		scope := otlpScope{Spans: byNode[node]}
		scope.Scope.Name = "brownout"
		out.ResourceSpans = append(out.ResourceSpans, otlpResource{
			Resource:   otlpAttributes{[]otlpAttribute{text("service.name", node), text("service.namespace", "brownout"), text("brownout.run", id)}},
			ScopeSpans: []otlpScope{scope},
		})
	}
	return out
}
