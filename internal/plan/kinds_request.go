package plan

import (
	"slices"

	"brownout/internal/selector"
)

// These are the kinds of faults on requests.
const (
	HTTPDelay     = "http.delay"
	HTTPError     = "http.error"
	HTTPLoseReply = "http.lose_reply"
	GRPCDelay     = "grpc.delay"
	GRPCError     = "grpc.error"
	GRPCLoseReply = "grpc.lose_reply"
)

// InjectedHeader marks a response that a request fault made up. Such a response is not the callee's answer, whatever
// its status.
const InjectedHeader = "Brownout-Injected"

// InjectedMessage is the body of such a response, or its message in gRPC.
const InjectedMessage = "injected by brownout"

// GRPCCodes lists the names of gRPC's error codes, from code 1 upwards.
var GRPCCodes = []string{
	"cancelled", "unknown", "invalid_argument", "deadline_exceeded", "not_found", "already_exists",
	"permission_denied", "resource_exhausted", "failed_precondition", "aborted", "out_of_range", "unimplemented",
	"internal", "unavailable", "data_loss", "unauthenticated",
}

// requestKinds are the faults on single HTTP requests and gRPC calls.
var requestKinds = slices.Concat(
	newRequestKinds("http", "HTTP requests", checkHTTPRequests,
		Param{
			Name: "status", Type: Count, Unit: NoUnit, Default: "503", Min: "400", Max: "599",
			Doc: "the status code of the reply",
		},
		Param{
			Name: "method", Type: Text,
			Doc: "limits the fault to requests with this method, such as `POST`",
		},
		Param{
			Name: "path", Type: Text,
			Doc: "limits the fault to requests for this path, in which `*` stands for any text, as in " +
				"`/orders/*`. The query is ignored unless the path has a `?`",
		}),
	newRequestKinds("grpc", "gRPC calls", checkGRPCCalls,
		Param{Name: "code", Type: Word, Default: "unavailable", Words: GRPCCodes, Doc: "the status code of the reply"},
		Param{
			Name: "method", Type: Text,
			Doc: "limits the fault to calls of this method, in which `*` stands for any text, as in " +
				"`/etcdserverpb.KV/Put`, `/etcdserverpb.KV/*` or just `Put`",
		}),
)

// newRequestKinds returns the three kinds of faults on the requests of one protocol.
func newRequestKinds(family, requests string, check func(Fault) []Problem, status Param, filters ...Param) []Kind {
	common := append([]Param{{
		Name: "port", Type: Count, Unit: NoUnit, Min: "1", Max: "65535",
		Doc: "the callee's TCP port. The default is its client port",
	}}, append(filters, Param{
		Name: "percent", Type: Percent, Default: "100%", Min: "1%", Max: "100%", Worse: HigherIsWorse,
		Phrase: "%s of requests",
		Doc:    "the percentage of matching requests that the fault hits",
	})...)
	newKind := func(name, doc, mechanism, probe string, own Param) Kind {
		return Kind{
			Name: family + "." + name, Doc: doc,
			Providers:    []Provider{{Name: "proxy", Needs: "eBPF, Linux 5.7 and `CONFIG_IP_MULTIPLE_TABLES`"}},
			SelectorForm: OnCalls,
			Subsystem:    SubsystemRequests,
			Effects:      always(AltersRequests),
			Check:        check,
			Advice:       Advice{NoAffectedCall: "select a caller, port, method and path that the application uses"},
			Mechanism:    "An eBPF program hands the callee's incoming connections to a proxy, which " + mechanism,
			Probe: "On up to 16 links, brownout sends test requests through the proxy to a server of its own. " +
				probe + ". A request that does not match must be served as usual",
			Met:    "it hits at least one request that is not a test request",
			Params: append([]Param{own}, common...),
		}
	}
	return []Kind{
		newKind("delay", "delay "+requests,
			"holds each request before it forwards it, even if the caller has given up by then",
			"It measures how many of the matching ones are delayed, and by how much",
			Param{
				Name: "add", Type: Duration, Required: true, Min: "5ms", Max: "10m", Worse: HigherIsWorse,
				Doc: "the delay of each request",
			}),
		newKind("error", "fail "+requests+" before they reach the callee",
			"replies with an error and does not forward the request",
			"It counts the matching ones that get the error and do not reach the server", status),
		newKind("lose_reply", "let the callee finish "+requests+", and lose their replies",
			"forwards the request and discards the callee's reply",
			"It counts the matching ones that reach the server and get no reply",
			Param{
				Name: "mode", Type: Word, Default: "reset", Words: []string{"reset", "drop"},
				Doc: "what the caller sees instead of the reply. `reset` resets its connection. With `drop`, it " +
					"sees nothing until it gives up, even after the fault has ended",
			}),
	}
}

// IsRequestFault reports whether a kind of fault acts on HTTP requests or gRPC calls.
func IsRequestFault(kind string) bool { return SubsystemOf(kind) == SubsystemRequests }

// ProxyPorts maps the name of each node that a request fault may select as a callee to the ports of those faults. Port
// 0 is the node's client port.
func (p *Plan) ProxyPorts() map[string][]int {
	ports := map[string][]int{}
	for _, f := range p.Faults {
		if !IsRequestFault(f.Kind) {
			continue
		}
		port := int(f.Params.Float("port"))
		for _, name := range p.Layout().Candidates(selector.Parse(f.To)).Names() {
			if !slices.Contains(ports[name], port) {
				ports[name] = append(ports[name], port)
			}
		}
	}
	return ports
}
