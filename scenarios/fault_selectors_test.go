package scenarios

import (
	"fmt"
	"strings"
	"testing"
)

func parseRequestFault(target, fault string) (*Scenario, error) {
	text := "version: 1\nname: x\ntarget: " + target + "\ntimeline: {faults: [{at: 0s, for: 3s, " + fault + "}]}\n"
	return Parse([]byte(text), "x.yaml")
}

const (
	threeNodes = "{kind: etcd, nodes: 3}"
	withProxy  = "{kind: exec, port: 6379, client: redis, command: a, groups: " +
		"{db: {nodes: 1}, front: {replica: false, port: 80}}, tls: {server_name: db}}"
)

func TestInvalidRequestFaultsAreRejected(t *testing.T) {
	for _, tt := range []struct{ target, fault, want string }{
		{threeNodes, `http.error: {to: all, method: post, path: "/orders/{id}"}`, ""},
		{threeNodes, `grpc.error: {from: followers, to: leader, code: DeadlineExceeded}`, ""},
		{threeNodes, `grpc.error: {to: n1, code: 14}`, ""},
		{threeNodes, `grpc.error: {to: n1, code: ok}`, "ok"},
		{threeNodes, `http.error: {from: client}`, "requires to"},
		{threeNodes, `http.lose_reply: {from: n1, to: client}`, "the client receives no requests"},
		{threeNodes, `http.error: {from: n1, to: n1}`, "no link from n1 to itself"},
		{threeNodes, `http.error: {to: n4}`, "n4"},
		{threeNodes, `http.error: {to: n1, status: 200}`, "the range is 400 to 599"},
		{threeNodes, `http.error: {to: n1, path: orders}`, "is not one path"},
		{threeNodes, `http.error: {to: n1, method: "GET,PUT"}`, "is not one method"},
		{threeNodes, `http.delay: {to: n1, add: 3s}`, "too short to verify"},
		{withProxy, `http.error: {to: db}`, "cannot read requests that TLS encrypts"},
		{withProxy, `http.error: {to: db, port: 8080}`, ""},
		{withProxy, `http.error: {to: front}`, ""},
	} {
		_, err := parseRequestFault(tt.target, tt.fault)
		if (err == nil) != (tt.want == "") || (err != nil && !strings.Contains(err.Error(), tt.want)) {
			t.Errorf("%s: %v, want %q", tt.fault, err, tt.want)
		}
	}
}

func TestOnlyPossibleCalleesGetAProxy(t *testing.T) {
	for fault, want := range map[string]string{
		`net.delay: {from: n1, add: 5ms}`:          "map[]",
		`http.error: {from: n1, to: n2, port: 80}`: "map[n2:[80]]",
		`grpc.error: {to: leader}`:                 "map[n1:[0] n2:[0] n3:[0]]",
	} {
		s, err := parseRequestFault(threeNodes, fault)
		if err != nil {
			t.Fatal(err)
		}
		p, err := ResolveBrief(s, 1, "test")
		if err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(p.ProxyPorts()); got != want {
			t.Errorf("%s: proxies on %s, want %s", fault, got, want)
		}
	}
}
