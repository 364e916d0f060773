package scenarios

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/target/httpload"
	"brownout/internal/target/program"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Limits of a request's verify.
const (
	maxVerifies     = 10
	maxVerifyWithin = time.Hour
)

// A Verify describes a read-back: the read that finds one effect of a [Request] after the faults. Its path and value may
// hold the request's placeholders, and {reply.FIELD} for a JSON field of the request's reply.
type Verify struct {
	Path   string
	Status []string      // statuses that mean that the effect is present; default 2xx
	Field  string        // a JSON field that the response must have, such as order.state
	Value  string        // the expected text of Field, or of the whole body
	Count  string        // a JSON number or array that states how often the request took effect
	On     string        // the service, group or node to read from; default: the server of the load
	Port   int           // default: the port of the load, or the client port of On
	Within time.Duration // how long the effect may take to appear; default: the recovery timeout

	Body   string      `json:",omitempty"` // the body of a read that needs a POST, such as a GraphQL query
	Absent *ReplyMatch `json:",omitempty"` // what the response looks like if the effect is missing

	inList bool // the file has a list of read-backs
}

// verifySpec returns the spec that decodes a request's verify, which is one read-back or a list of them.
func verifySpec(r *Request) *spec.Spec {
	var single Verify
	s := readBackSpec(&single)
	s.Doc = "how to find the effect of this request after the faults, or a list for a request with several effects. " +
		"The run then checks that no acknowledged request is lost"
	s.BeforeDecode = func(*yamldoc.Node) { r.Verify = nil }
	s.AfterDecode = func() (string, error) {
		r.Verify = []Verify{single}
		return "", nil
	}
	s.MaxItems = maxVerifies
	s.ItemSpec = func(int) *spec.Spec {
		r.Verify = append(r.Verify, Verify{inList: true})
		return readBackSpec(&r.Verify[len(r.Verify)-1])
	}
	return s
}

// readBackSpec returns the spec that decodes one read-back into v.
func readBackSpec(v *Verify) *spec.Spec {
	const compare = `write field: state and value: paid`
	return &spec.Spec{
		Doc: "a read that finds one effect of the request",
		RejectedKeys: map[string]string{
			"url":     `write path: "/orders/{id}"; on and port select the server`,
			"method":  "a read-back is a GET, or a POST if it has a body; remove method",
			"headers": "a read-back has the headers of its request and those in workload.headers",
			"timeout": "write within: 30s",
			"json":    compare, "equals": compare, "expect": compare,
		},
		Fields: []spec.Field{
			spec.Required("path", spec.Text("the path to read. It or `body` must have `{id}` or `{value}`, or "+
				"`{reply.FIELD}` for a JSON field of the request's reply", `"/orders/{id}"`, &v.Path)),
			spec.Optional("body",
				spec.Text("a body to send with POST, such as a GraphQL query. It must not change any data",
					"text", &v.Body)),
			spec.Optional("status", spec.StringOrList("the statuses that mean that the effect is present (default "+
				"2xx). Otherwise 404, 410 and 2xx mean that it is absent", "200", func() *[]string {
				return &v.Status
			})),
			spec.Optional("field",
				spec.Text("a JSON field that the response must have, such as `order.state` or `items.0.id`",
					"state", &v.Field)),
			spec.Optional("value", spec.Text("the expected text of `field`, or of the whole body if there is no "+
				"`field`. It may have placeholders", "paid", &v.Value)),
			spec.Optional("count", spec.Text("the JSON number or array that states how often the request took "+
				"effect; `.` is the whole response", "payments", &v.Count)),
			spec.Optional("absent", replyMatchSpec("what the response looks like if the effect is missing. By "+
				"default, it must have the form of the response for an unsent id before the load", &v.Absent)),
			spec.Optional("on",
				spec.Text("the service, group or node to read from. By default, it is the server of the load",
					"ledger", &v.On)),
			spec.Optional("port", spec.Int("the port to read from. By default, it is the port of the load, or the "+
				"client port of `on`", "8080", "port %d", 1, 65535, func(port int) { v.Port = port })),
			spec.Optional("within", spec.Duration("how long to wait for a missing effect before it counts as lost. "+
				"The default is at least 40s. A search takes it from `--recover`", "30s", &v.Within)),
		},
	}
}

// toPlan converts the read-back to its plan form, with defaults.
func (v Verify) toPlan() plan.HTTPVerify {
	p := plan.HTTPVerify{
		Path: v.Path, Field: v.Field, Value: v.Value, Count: v.Count, On: v.On, Port: v.Port, Within: v.Within,
		Body: v.Body, Absent: v.Absent,
	}
	for _, status := range v.Status {
		p.Status = append(p.Status, strings.ToLower(status))
	}
	if p.Status == nil {
		p.Status = []string{"2xx"}
	}
	return p
}

// validateReadBacks validates the verify of each request of an HTTP load.
func (s *Scenario) validateReadBacks() (out []spec.Problem) {
	h := cmp.Or(s.Workload.HTTP, &HTTP{})
	for i, r := range h.Requests {
		for j, v := range r.Verify {
			path := fmt.Sprintf("workload.requests[%d].verify.", i)
			if v.inList {
				path = fmt.Sprintf("workload.requests[%d].verify[%d].", i, j)
			}
			out = append(out, mistakesToProblems(path, httpload.CheckVerify(r.toPlan(h.Headers), v.toPlan()))...)
			if v.Within < 0 || v.Within > maxVerifyWithin {
				out = append(out, spec.Problem{
					Path: path + "within", Msg: "the time is out of range (0s to 1h)", Hint: "write within: 30s",
				})
			}
			if p := s.checkReadBackServer(v); p != nil {
				out = append(out, spec.ProblemAt(path+"on", p, clusterFieldPaths...))
			}
		}
	}
	return out
}

// checkReadBackServer returns an error unless v.On is empty, or names a group or a node with a port.
func (s *Scenario) checkReadBackServer(v Verify) error {
	if v.On == "" {
		return nil
	}
	planned := s.Target.toPlan()
	places := program.PlannedNodeInfos(planned)
	i := slices.IndexFunc(places, func(p program.NodeInfo) bool { return p.Name == v.On || p.Group == v.On })
	if i < 0 {
		nodes := s.Target.selectorCluster().Nodes
		known := slices.Compact(slices.Sorted(slices.Values(append(nodes.Groups(), nodes.Example(0)))))
		msg := fmt.Sprintf("%q is not one of %s", v.On, strings.Join(known, ", "))
		return spec.NewUnknownWordProblem(msg, v.On, known, "")
	}
	groups := planned.NodeGroups()
	group := groups[slices.IndexFunc(groups, func(g plan.Group) bool { return g.Name == places[i].Group })]
	if p := planned.Of(group).Program; v.Port == 0 && p != nil && p.Port == 0 {
		return &spec.HintedError{Msg: v.On + " has no client port", Hint: "add port: 8080 to this verify"}
	}
	return nil
}
