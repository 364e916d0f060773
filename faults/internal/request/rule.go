// Package request implements the faults on single HTTP requests and gRPC calls, and their meter.
//
// Package sys/httpproxy injects them. Its sockets are in the callee's namespace, where a BPF program hands it the
// incoming connections (proxy_linux.go of package cluster).
package request

import (
	"cmp"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/plan"
	"brownout/internal/sys/httpproxy"
)

// ruleOf converts the parameters of a fault to a rule without a caller.
func ruleOf(kind string, d fault.Dose) httpproxy.Rule {
	family, action, _ := strings.Cut(kind, ".")
	r := httpproxy.Rule{Percent: 100}
	r.Protocol = httpproxy.Protocol(family)
	r.Port = int(d.Float("port"))
	if d.Has("percent") {
		r.Percent = d.Float("percent")
	}
	if r.Protocol == httpproxy.GRPC {
		r.Path = grpcMethodGlob(d.String("method"))
		r.Status = 1 + slices.Index(plan.GRPCCodes, cmp.Or(d.String("code"), "unavailable"))
	} else {
		r.Method = strings.ToUpper(d.String("method"))
		r.Path = pathGlob(d.String("path"))
		r.Status = cmp.Or(int(d.Float("status")), http.StatusServiceUnavailable)
	}
	switch action {
	case "delay":
		r.Action = httpproxy.Delay
		r.Delay = d.Duration("add")
	case "error":
		r.Action = httpproxy.Fail
	default:
		r.Action = cmp.Or(httpproxy.Action(d.String("mode")), httpproxy.ResetReply)
	}
	return r
}

// pathGlob decodes a path's percent signs, and replaces placeholders such as {id} with *.
func pathGlob(pattern string) string {
	pattern = regexp.MustCompile(`\{[\w.]+\}`).ReplaceAllString(pattern, "*")
	path, query, hasQuery := strings.Cut(pattern, "?")
	if decoded, err := url.PathUnescape(path); err == nil {
		path = decoded
	}
	if hasQuery {
		return path + "?" + query
	}
	return path
}

// grpcMethodGlob completes a short name, such as Put or KV/Put, to a glob for the method's full name.
func grpcMethodGlob(method string) string {
	service, _, hasService := strings.Cut(method, "/")
	switch {
	case method == "" || method[0] == '/' || method[0] == '*':
		return method
	case !hasService:
		return "*/" + method
	case !strings.Contains(service, "."):
		return "*" + method
	}
	return "/" + method
}

// testCalls returns a call that m selects, and a control that it does not select. The control differs as little as
// possible: in its path, or else in its method, or else in its protocol.
func testCalls(m httpproxy.Match) (matching, control httpproxy.Call) {
	matching = httpproxy.Call{Caller: m.Caller, Port: m.Port, Protocol: m.Protocol}
	if m.Protocol == httpproxy.HTTP {
		matching.Method = strings.ReplaceAll(cmp.Or(m.Method, http.MethodGet), "*", "XXX")
	}
	target := cmp.Or(m.Path, "/")
	if target[0] == '*' {
		target = "/" + target
	}
	matching.Path, matching.Query, _ = strings.Cut(strings.ReplaceAll(target, "*", "x"), "?")
	control = matching
	control.Path = "/brownout/control"
	if !m.Covers(control) {
		return matching, control
	}
	control = matching
	control.Method = "CONTROL"
	if !m.Covers(control) {
		return matching, control
	}
	control = matching
	control.Method = http.MethodPost
	control.Protocol = httpproxy.GRPC
	if m.Protocol == httpproxy.GRPC {
		control.Protocol = httpproxy.HTTP
	}
	return matching, control
}
