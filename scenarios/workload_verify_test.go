package scenarios

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/plan"
)

func TestVerifyIsOneReadBackOrAList(t *testing.T) {
	s, err := Parse([]byte(`version: 1
name: shop
target:
  kind: exec
  groups:
    web: {command: web, port: 80}
    ledger: {command: ledger, replica: false}
timeline: {baseline: 2s}
workload:
  requests:
    - {name: order, path: /orders, body: '{"id": {id}}', verify: {path: "/orders/{id}"}}
    - name: pay
      method: POST
      path: /pay
      verify:
        - {path: "/payments/{reply.payment.id}", field: state, value: paid, status: [200, 3XX]}
        - {path: "/entries?payment={reply.payment.id}", count: ., on: ledger, port: 81, within: 1m}
expect: [no acknowledged write is lost, no request takes effect twice]
`), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := ResolveBrief(s, 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	want := [][]plan.HTTPVerify{
		{{Path: "/orders/{id}", Status: []string{"2xx"}}},
		{
			{Path: "/payments/{reply.payment.id}", Field: "state", Value: "paid", Status: []string{"200", "3xx"}},
			{
				Path: "/entries?payment={reply.payment.id}", Status: []string{"2xx"}, Count: ".", On: "ledger",
				Port: 81, Within: time.Minute,
			},
		},
	}
	requests := p.Load.HTTP.Requests
	if d := cmp.Diff(want, [][]plan.HTTPVerify{requests[0].Verify, requests[1].Verify}); d != "" {
		t.Error(d)
	}
}

func TestInvalidVerifyIsRejected(t *testing.T) {
	const order = "workload:\n  requests:\n    - path: /orders\n      body: '{id} {key}'\n"
	const verify = order + "      verify: "
	for text, want := range map[string]string{ // each case has its error on the last line
		verify + `{path: /orders}`:                                               "several requests share this path",
		verify + `{path: "/orders/{key}"}`:                                       "several requests share this path",
		verify + `{path: "/orders/{{id}}"}`:                                      "several requests share this path",
		verify + `{path: "/orders/{value}"}`:                                     "does not send {value}",
		verify + `{path: "/orders/{reply}"}`:                                     "unknown placeholder {reply}",
		verify + `{path: "orders/{id}"}`:                                         "does not start with /",
		verify + `{path: "/{id}", value: "{item}"}`:                              "unknown placeholder {item}",
		verify + `{path: "/{id}", count: "$.items[0]"}`:                          "not the path of a JSON field",
		verify + `{path: "/{id}", status: 500}`:                                  "5xx",
		verify + `{path: "/{id}", on: ledger}`:                                   "not one of",
		verify + `{path: "/{id}", within: 2h}`:                                   "out of range",
		verify + `{count: .}`:                                                    "has no path",
		verify + "\n        - path: /{id}\n        - path: /a":                   "several requests share this path",
		order + "expect: [no acknowledged write is lost]":                        "no request has verify",
		verify + "{path: \"/{id}\"}\nexpect: [linearizable]":                     "not checked",
		verify + "{path: \"/{id}\"}\nexpect: [no request takes effect twice]":    "with a count",
		"workload: {command: x}\nexpect: [no request takes effect twice]":        "no check",
		`workload: {requests: [{path: /a, body: b, verify: {path: "/a/{id}"}}]}`: "does not send {id}",
	} {
		source := toolScenario + text
		_, err := Parse([]byte(source), "x.yaml")
		errs, _ := errors.AsType[Errors](err)
		if len(errs) != 1 || !strings.Contains(errs[0].Msg, want) || errs[0].Line != strings.Count(source, "\n")+1 {
			t.Errorf("%q: %v, want %q in the last line", text, err, want)
		}
	}
}
