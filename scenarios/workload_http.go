package scenarios

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/httpload"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Limits of workload.requests.
const (
	maxRequests = 50
	maxWeight   = 1e9
)

// HTTP describes the load of a [Workload] of kind http.
type HTTP struct {
	Port     int               // server port; default: the client port of the nodes that Workload.Endpoints selects
	Scheme   string            // http or https; default: https if the target has TLS
	Headers  map[string]string // headers that are sent with every request
	Requests []Request         // the requests to send; default: a single GET /
}

// A Request is one operation of an HTTP load. Its path, header values and body may hold the placeholders {key},
// {key.number}, {id} and {value}.
type Request struct {
	Name    string   // name in metrics, as in p99(checkout); default: derived from the method and the path
	Weight  *float64 // relative frequency; default 1
	Method  string   // HTTP method; default GET, or POST if there is a body
	Path    string
	Headers map[string]string
	Body    string
	Status  []string // status codes and classes that count as success; default 2xx and 3xx
	Verify  []Verify `json:",omitempty"` // one read-back for each effect of the request

	Success *ReplyMatch `json:",omitempty"` // what a successful reply looks like; default: like those before the faults
}

// httpFields returns the YAML fields of a workload that describe an HTTP load.
func httpFields(w *Workload) []spec.Field {
	h := func() *HTTP {
		if w.HTTP == nil {
			w.HTTP = &HTTP{}
		}
		return w.HTTP
	}
	requests := &spec.Spec{
		Doc:      "in the `http` workload, the requests to send. By default, the clients send `GET /`",
		MaxItems: maxRequests,
		ItemSpec: func(int) *spec.Spec {
			h().Requests = append(h().Requests, Request{})
			return requestSpec(&h().Requests[len(h().Requests)-1])
		},
	}
	scheme := &spec.Spec{
		Doc: "in the `http` workload, whether requests use `http` or `https`. The default is `https` if " +
			"`target.tls` is set, except for a server that is not a replica and has no TLS",
		Scalar: &spec.Scalar{
			Example: "http", Enum: []string{"http", "https"},
			Set: func(v string) error { h().Scheme = v; return nil },
		},
	}
	return []spec.Field{
		spec.Optional("requests", requests),
		spec.Optional("headers", spec.StringMap("in the `http` workload, the headers that are sent with every request",
			func() *map[string]string { return &h().Headers })),
		spec.Optional("port", spec.Int("in the `http` workload, the port to which requests are sent. By default, it "+
			"is the client port of the nodes in `workload.endpoints`", "8080",
			"port %d", 1, 65535, func(v int) { h().Port = v })),
		spec.Optional("scheme", scheme),
	}
}

// requestSpec returns the spec that decodes one entry of workload.requests into r.
func requestSpec(r *Request) *spec.Spec {
	weight := spec.Parsed("how often this request is sent, relative to the other requests (default 1). With 0, "+
		"it is sent only where a `mix` names it", "3", "", &r.Weight,
		func(t string) (*float64, error) {
			v, err := strconv.ParseFloat(strings.TrimSuffix(t, "%"), 64)
			if err != nil {
				return nil, &spec.HintedError{Msg: fmt.Sprintf("%q is not a number", t), Hint: "write weight: 3"}
			}
			return &v, nil
		})
	const accepted = "the accepted statuses are in status: write status: [200, 404]"
	return &spec.Spec{
		Doc: "a request; its path, headers and body may use " + httpload.Placeholders,
		RejectedKeys: map[string]string{
			"url":    "write path: /items; workload.endpoints and workload.port select the server",
			"json":   `write the JSON as text: body: '{"id": {id}}'`,
			"accept": accepted, "expect": accepted, "statuses": accepted,
		},
		Fields: []spec.Field{
			spec.Optional("name", spec.Text("the name by which results and expectations refer to this request, as in "+
				"`p99(checkout)`. By default, brownout derives it from the method and the path",
				"checkout", &r.Name)),
			spec.Optional("weight", weight),
			spec.Optional("method", spec.Text("the HTTP method. The default is GET, or POST if the request has a body",
				"POST", &r.Method)),
			spec.Required("path",
				spec.Text("the path of the request's URL, including any query string", "/items", &r.Path)),
			spec.Optional("headers", spec.StringMap("the headers of this request, in addition to those in "+
				"`workload.headers`", func() *map[string]string { return &r.Headers })),
			spec.Optional("body", spec.Parsed("the body of the request. A body that starts with { or [ is sent as "+
				"application/json", "text", "", &r.Body,
				func(t string) (string, error) { return t, nil })),
			spec.Optional("status", spec.StringOrList("the HTTP status codes that count as success, such as 404 or a "+
				"whole class like 2xx. The default is 2xx and 3xx", "2xx",
				func() *[]string { return &r.Status })),
			spec.Optional("success", replyMatchSpec("what a successful reply looks like, for an application that "+
				"also refuses with 2xx or 3xx. By default, it must have the form of the replies before the faults",
				&r.Success)),
			spec.Optional("verify", verifySpec(r)),
		},
	}
}

// inferHTTPKind sets the workload's kind to http if the file has workload.requests and no workload.command. It runs
// before the file is decoded, because the kind determines which operation names are valid in workload.mix.
func (w *Workload) inferHTTPKind(root *yamldoc.Node) {
	if root.Find("workload.requests") != nil && root.Find("workload.command") == nil {
		w.Kind = plan.HTTPKind
	}
}

// catalogEntry looks up the workload's kind in package catalog. The result lists the operations of the workload.
func (w *Workload) catalogEntry() (catalog.Workload, error) {
	return catalog.ForLoad(plan.Load{Kind: w.Kind, HTTP: w.planHTTPLoad()})
}

// requests returns the requests of an HTTP load. The default is a single GET /.
func (w *Workload) requests() []Request {
	if w.HTTP == nil || len(w.HTTP.Requests) == 0 {
		return []Request{{Path: "/"}}
	}
	return w.HTTP.Requests
}

// planHTTPLoad returns the plan form of an HTTP load, with its defaults. It returns nil if the workload's kind is not
// http.
func (w *Workload) planHTTPLoad() *plan.HTTPLoad {
	if w.Kind != plan.HTTPKind {
		return nil
	}
	h := cmp.Or(w.HTTP, &HTTP{})
	load := &plan.HTTPLoad{Port: h.Port, Scheme: h.Scheme}
	for _, r := range w.requests() {
		load.Requests = append(load.Requests, r.toPlan(h.Headers))
	}
	return load
}

// toPlan converts the request to its plan form, with defaults and with the shared headers that the request does not set
// itself.
func (r Request) toPlan(shared map[string]string) plan.HTTPRequest {
	p := plan.HTTPRequest{Method: http.MethodGet, Path: r.Path, Body: r.Body, Headers: map[string]string{}}
	if r.Body != "" {
		p.Method = http.MethodPost
	}
	p.Method = strings.ToUpper(cmp.Or(r.Method, p.Method))
	p.Name = strings.ToLower(cmp.Or(r.Name, defaultRequestName(p.Method, p.Path)))
	maps.Copy(p.Headers, shared)
	for own := range r.Headers {
		maps.DeleteFunc(p.Headers, func(name, _ string) bool { return strings.EqualFold(name, own) })
	}
	maps.Copy(p.Headers, r.Headers)
	for _, status := range r.Status {
		p.Status = append(p.Status, strings.ToLower(status))
	}
	if p.Status == nil {
		p.Status = []string{"2xx", "3xx"}
	}
	p.Success = r.Success
	for _, v := range r.Verify {
		p.Verify = append(p.Verify, v.toPlan())
	}
	return p
}

// defaultRequestName returns the default name of a request, such as GET_items_key for GET /items/{key}?page=1. The
// caller converts it to lower case.
func defaultRequestName(method, path string) string {
	path, _, _ = strings.Cut(path, "?")
	path, _, _ = strings.Cut(path, ";jsessionid=") // A name is never masked.
	words := strings.FieldsFunc(path, func(r rune) bool {
		return r > unicode.MaxASCII || (!unicode.IsLetter(r) && !unicode.IsDigit(r))
	})
	return fmt.Sprintf("%.32s", method+"_"+cmp.Or(strings.Join(words, "_"), "root"))
}

// weightOrDefault returns the request's weight, or 1 if the weight is not set.
func (r Request) weightOrDefault() float64 { return *cmp.Or(r.Weight, new(1.0)) }

// withHTTPDefaults returns s with the defaults of an HTTP load filled in. It derives the operation mix from the weights
// of the requests, and spreads the clients over all nodes if the target has no leader.
func (s Scenario) withHTTPDefaults() Scenario {
	w := &s.Workload
	if w.Kind != plan.HTTPKind {
		return s
	}
	if !slices.ContainsFunc(s.Target.replicaPrograms(), func(p *plan.Program) bool { return p.Leader.Asked() }) {
		w.Endpoints = cmp.Or(w.Endpoints, "any")
	}
	if len(w.Mix) > 0 {
		return s
	}
	var sum float64
	for _, r := range w.requests() {
		sum += r.weightOrDefault()
	}
	for _, r := range w.requests() {
		w.Mix = append(w.Mix, plan.Share{Kind: r.toPlan(nil).Name, P: r.weightOrDefault() / cmp.Or(sum, 1)})
	}
	return s
}

// validateHTTP validates the requests of an HTTP load.
func (w *Workload) validateHTTP() (out []spec.Problem) {
	if w.Kind != plan.HTTPKind {
		if w.HTTP == nil {
			return nil
		}
		return []spec.Problem{{
			Path: "workload", Msg: "requests, headers, port and scheme apply only to an HTTP load",
			Hint:      "remove them, or write workload.kind: http without workload.command",
			DependsOn: []string{"workload.kind"},
		}}
	}
	h := cmp.Or(w.HTTP, &HTTP{})
	out = mistakesToProblems("workload.", httpload.Check(Request{Path: "/"}.toPlan(h.Headers)))
	var names []string
	var sum float64
	for i, r := range w.requests() {
		path := fmt.Sprintf("workload.requests[%d].", i)
		add := func(field, hint, format string, a ...any) {
			out = append(out, spec.Problem{Path: path + field, Msg: fmt.Sprintf(format, a...), Hint: hint})
		}
		p := r.toPlan(nil)
		out = append(out, mistakesToProblems(path, httpload.Check(p))...)
		switch {
		case !entryNameRegexp().MatchString(p.Name):
			add("name", "write name: checkout", "invalid name %q; use a letter and at most 31 of a-z, 0-9, _ and -",
				p.Name)
		case isReservedOperation(history.Kind(p.Name)):
			add("name", "write name: http_"+p.Name, "%s has a meaning of its own in metrics", p.Name)
		case slices.Contains(names, p.Name):
			add("name", "give each request its own name", "two requests are called %s", p.Name)
		}
		if !(r.weightOrDefault() >= 0 && r.weightOrDefault() <= maxWeight) {
			add("weight", "write weight: 3", "weight %v is out of range (0 to %.0f)", r.weightOrDefault(), maxWeight)
		}
		names = append(names, p.Name)
		sum += r.weightOrDefault()
	}
	if sum == 0 && out == nil {
		return []spec.Problem{{Path: "workload.requests", Msg: "every weight is 0", Hint: "give a request weight: 1"}}
	}
	return out
}

// isReservedOperation reports whether metrics treat an operation of this name differently from an ordinary request.
func isReservedOperation(name history.Kind) bool {
	special := []history.Kind{"all", history.CAS, history.ToolRequest, history.IntervalMean}
	return slices.Contains(special, name) || name.Row().Background
}

// validateHTTPEndpoints checks that the nodes that workload.endpoints selects can serve an HTTP load. groupTarget is
// the target as it applies to those nodes.
func (s *Scenario) validateHTTPEndpoints(groupTarget plan.Target) []spec.Problem {
	load := s.Workload.planHTTPLoad()
	p := spec.Problem{Path: "workload.endpoints", DependsOn: []string{"target"}}
	switch {
	case groupTarget.Program == nil && groupTarget.Kind != plan.ExecKind:
		p.Path = "workload.kind"
		p.Msg = groupTarget.Kind + " does not support the workload http"
		p.Hint = "it runs on exec and compose; or add the application to target.groups and name " +
			"it in workload.endpoints"
	case s.Workload.Endpoints == selector.Client:
		p.Msg = "endpoints: client needs a client program"
		p.Hint = "use leader, any, nearest, a node or a group"
	case load.Port == 0 && groupTarget.Program != nil && groupTarget.Program.Port == 0 &&
		!slices.Contains(routingKeywords, s.Workload.Endpoints):
		p.Msg = s.Workload.Endpoints + " has no client port"
		p.Hint = "write workload.port: 8080"
	case load.Scheme == "https" && s.Target.toPlan().TLS == nil:
		p.Path = "workload.scheme"
		p.Msg = "https needs target.tls"
		p.Hint = "write target.tls: {ca: ./ca.pem}"
	default:
		return nil
	}
	return []spec.Problem{p}
}
