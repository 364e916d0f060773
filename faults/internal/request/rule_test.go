package request

import (
	"testing"

	"brownout/faults/internal/fault"
	"brownout/internal/sys/httpproxy"
)

func TestFaultSelectsTheCallsThatItsParametersName(t *testing.T) {
	const put = "/etcdserverpb.KV/Put"
	for _, tt := range []struct {
		kind, param, value string
		method, path       string // of a call
		want               bool
	}{
		{"http.error", "method", "post", "POST", "/", true},
		{"http.error", "method", "P*", "GET", "/", false},
		{"http.error", "path", "/orders/{id}", "GET", "/orders/7", true},
		{"http.error", "path", "/a%20b", "GET", "/a b", true},
		{"http.error", "path", "*", "GET", "/a", true},
		{"http.error", "path", "/a?b=*", "GET", "/a", false},
		{"grpc.error", "method", put, "", put, true},
		{"grpc.error", "method", "etcdserverpb.KV/Put", "", put, true},
		{"grpc.error", "method", "KV/*", "", put, true},
		{"grpc.error", "method", "Put", "", put, true},
		{"grpc.error", "method", "Put", "", put + "Many", false},
		{"grpc.error", "method", "*", "", put, true},
	} {
		m := ruleOf(tt.kind, fault.Dose{tt.param: tt.value}).Match
		if got := m.Covers(httpproxy.Call{Protocol: m.Protocol, Method: tt.method, Path: tt.path}); got != tt.want {
			t.Errorf("%s %s: %s selects %s %s: %t", tt.kind, tt.param, tt.value, tt.method, tt.path, got)
		}
		if matching, control := testCalls(m); !m.Covers(matching) || m.Covers(control) {
			t.Errorf("%s %s: %s has the test request %+v and the control %+v", tt.kind, tt.param, tt.value, matching,
				control)
		}
	}
}
