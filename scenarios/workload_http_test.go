package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

func TestHTTPRequestsResolveToWeightedOperations(t *testing.T) {
	s, err := Parse([]byte(`version: 1
name: shop
target: {kind: exec, nodes: 1, command: server, port: 80}
timeline: {baseline: 2s, load: [{at: 0s, for: 1s, mix: {checkout: 100%}}]}
workload:
  load: {closed: true}
  headers: {Authorization: Bearer hidden-1f3a9c, Accept: text/html}
  requests:
    - {path: "/items/{key}?token=hidden-77b2e1", weight: 3}
    - {name: Checkout, path: /cart, body: "{}", status: 201, headers: {accept: "*/*", Cookie: s=hidden-90d4aa}}
expect: ["p99(checkout) in baseline < 1s"]
`), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(s, 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	want := plan.HTTPRequest{
		Name: "checkout", Method: "POST", Path: "/cart", Body: "{}", Status: []string{"201"},
		Headers: map[string]string{"Authorization": "Bearer hidden-1f3a9c", "accept": "*/*", "Cookie": "s=hidden-90d4aa"},
	}
	if d := cmp.Diff(want, p.Load.HTTP.Requests[1]); d != "" {
		t.Error(d)
	}
	got := fmt.Sprint(p.Load.Mix, p.Load.Entries[0].Mix, p.Load.Endpoints)
	if got != "[{get_items_key 0.75} {checkout 0.25}] [{checkout 1}]any" {
		t.Errorf("mix, entry's mix and endpoints: %s", got)
	}
	if stored := string(secret.MaskJSON(plan.Encode(p))); strings.Contains(stored, "hidden-") {
		t.Errorf("a secret is in the plan:\n%s", stored)
	}
}

func TestInvalidHTTPWorkloadIsRejected(t *testing.T) {
	const load = "workload:\n  requests:\n    - {name: home, path: /}\n"
	for text, want := range map[string]string{ // each case has its error on the last line
		load + "    - {path: 'http://shop/'}":           "does not start with /",
		load + "    - {path: '/{kye}'}":                 "unknown placeholder {kye}",
		load + "    - {path: '/50%'}":                   "invalid URL escape",
		load + "    - {path: /a, name: home}":           "two requests",
		load + "    - {path: /a, name: all}":            "a meaning of its own",
		load + "    - {path: /a, weight: -1}":           "out of range",
		load + "    - {path: /a, status: [ok]}":         "not a status code",
		load + `    - {path: /a, headers: {A: "b\nc"}}`: "line break",
		load + "    - {name: a}":                        "has no path",
		load + "  headers: {Content-Length: 3}":         "derives",
		load + "  mix: {hom: 100%}":                     "of home",
		load + "  scheme: https":                        "target.tls",
		load + "  keys: {preload: true}":                "no preload",
		load + "expect: [linearizable]":                 "not checked",
		load + "expect: ['p99(put) in run < 1s']":       "put",
		"workload: {requests: [{path: /, weight: 0}]}":  "every weight",
		"workload: {command: x, requests: [{path: /}]}": "only to an HTTP load",
	} {
		source := toolScenario + text
		_, err := Parse([]byte(source), "x.yaml")
		errs, _ := errors.AsType[Errors](err)
		if len(errs) != 1 || !strings.Contains(errs[0].Msg, want) || errs[0].Line != strings.Count(source, "\n")+1 {
			t.Errorf("%q: %v, want %q in the last line", text, err, want)
		}
	}
}
