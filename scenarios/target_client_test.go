package scenarios

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
	"brownout/internal/target"
)

const clientScenario = `version: 1
name: store
timeline: {baseline: 2s}
target:
  kind: exec
  command: server
  port: 80
`

func resolveClientScenario(t *testing.T, fields string) *plan.Plan {
	t.Helper()
	s, err := Parse([]byte(clientScenario+fields), "x.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(s, 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestClientProgramsNamedHTTPOrS3AreNotBuiltInClients(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if p := resolveClientScenario(t, "  client: s3"); p.Target.Program.API == nil {
		t.Error("without a program of that name, s3 is not the built-in client")
	}
	if err := os.WriteFile(filepath.Join(dir, "s3"), []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, client := range []string{"s3", "s3 --bucket b", "[s3]", "http", "http --verbose"} {
		p := resolveClientScenario(t, "  client: "+client)
		if p.Target.Program.API != nil || p.Load.RemovesKeys || p.Load.Endpoints != "leader" {
			t.Errorf("client: %s has the plan of a built-in client", client)
		}
	}
}

func TestClientAPIDecidesWhichOperationsTheLoadGenerates(t *testing.T) {
	const mapping = `  client: {http: {get: "/{key}", put: "/{key}", delete: "/{key}", headers: {X-Token: hidden-5c1d7e}}}`
	for fields, want := range map[string]string{
		"  client: {s3: {}}":                                           "any true true",
		"  client: {s3: {}}\n  leader: n1":                             "leader true true",
		"  client: {s3: {}}\n  guarantees: {consistency: stale_reads}": "any true false",
		mapping: "any true false",
		mapping + "\n  groups: {a: {client: redis}}": "leader false false",
	} {
		p := resolveClientScenario(t, fields+"\nworkload: {mix: {delete: 100%}}")
		if got := fmt.Sprint(p.Load.Endpoints, " ", p.Load.RemovesKeys, p.Load.CreatesKeys); got != want {
			t.Errorf("%s: endpoints, removes and creates are %s, want %s", fields, got, want)
		}
		if hasTombstone := p.Ops.Rows[0].Value != ""; hasTombstone == p.Load.RemovesKeys {
			t.Errorf("%s: the first delete is %+v", fields, p.Ops.Rows[0])
		}
		if stored := string(secret.MaskJSON(plan.Encode(p))); strings.Contains(stored, "hidden-") {
			t.Errorf("a secret is in the plan:\n%s", stored)
		}
	}
}

func TestProbesDoNotSendTheSecretKeyOfS3(t *testing.T) {
	for client, want := range map[string]bool{"{s3: {}}": true, `{http: {get: "/{key}", put: "/{key}"}}`: false} {
		p := resolveClientScenario(t, "  auth: {user: a, password: hidden-83aa10}\n  client: "+client)
		if login, err := target.LoadAccess(p.Target, "."); err != nil || login.SignsOnly != want {
			t.Errorf("client: %s: %+v, %v", client, login, err)
		}
	}
}

func TestInvalidClientAPIIsRejected(t *testing.T) {
	const mapping = "  client:\n    http:\n      get: /{key}\n      put: /{key}\n"
	for text, want := range map[string]string{ // each case has its error on the last line
		"  client: {s3: {bucket: My_Bucket}}":                                "not a valid name of a bucket",
		"  client: {s3: {access_key: a}}":                                    "target.auth",
		"  client: {s3: {}}\n  auth: {token: abc}":                           "needs an access key",
		"  client: {s3: {}}\nworkload: {mix: {append: 100%}}":                "does not support the operation append",
		"  client: {s3: {}}\nworkload: {kind: queue}":                        "does not support the workload queue",
		"  client: {s3: {}}\nworkload: {endpoints: client}":                  "needs a client program",
		`  client: {http: {get: "/{key}"}}`:                                  "put",
		mapping + "workload: {mix: {cas: 100%}}":                             "describe its request in target.client.http.cas",
		mapping + "      cas: /{key}":                                        "neither {version} nor {expect}",
		mapping + "      create: /{key}":                                     "create is a part of cas",
		mapping + "      delete: /all":                                       "does not contain {key}",
		mapping + "      delete: DELETE /{key}":                              "does not start with /",
		mapping + "      delete: /{key}/{rev}":                               "unknown placeholder {rev}",
		mapping + "      delete: /{key}/{value}":                             "{value} has no value in delete",
		mapping + "      delete: {path: '/{key}', status: ok}":               "is not a status",
		mapping + "      delete: {path: '/{key}', status: 404, absent: 404}": "404 is in both",
		mapping + "      delete: /{key}/{version.term}":                      "does not fit the version of get",
		mapping + "      delete: {path: '/{key}',status: 200, success: 204}": "both list statuses",
		mapping + "      headers: {Content-Length: 1}":                       "derives Content-Length",
	} {
		_, err := Parse([]byte(clientScenario+text), "x.yaml")
		e, ok := errors.AsType[*Error](err)
		if !ok || !strings.Contains(e.Msg+e.Hint, want) || e.Line != strings.Count(clientScenario+text, "\n")+1 {
			t.Errorf("%s\n%v\nwant %q on the last line", text, err, want)
		}
	}
}

func TestReplyOfGetHasShortAndLongForms(t *testing.T) {
	for fields, want := range map[string]string{
		"absent: 410":              `"absent":["410"]`,
		"absent: [404, 410]":       `"absent":["404","410"]`,
		"absent: {empty: true}":    `"absent_reply":{"empty":true}`,
		"version: {field: rev}":    `"version_field":"rev"`,
		"version: {field: [a, b]}": `"version_fields":["a","b"]`,
	} {
		p := resolveClientScenario(t, `  client: {http: {put: "/{key}", get: {path: "/{key}", `+fields+"}}}")
		if got, _ := json.Marshal(p.Target.Program.API.HTTP.Get); string(got) != `{"path":"/{key}",`+want+"}" {
			t.Errorf("%s: %s", fields, got)
		}
	}
}

func TestUnknownErrorsOfAClientReachThePlan(t *testing.T) {
	for fields, want := range map[string]string{
		"redis":                        "[redis] []",
		"{redis: {}}":                  "[redis] []",
		"{redis: {unknown: TRYAGAIN}}": "[redis] [TRYAGAIN]",
		"{etcd: {unknown: [no leader, dropped]}}":                      "[etcd] [no leader dropped]",
		"{mysql: {unknown: [1290]}}":                                   "[mysql] [1290]",
		"{redis: {unknown: MOVED}}\n  groups: {a: {nodes: 2}}":         "[redis] [MOVED]",
		"{redis: {unknown: MOVED}}\n  groups: {a: {client: redis}}":    "[redis] []",
		"redis\n  groups: {a: {client: {postgres: {unknown: 25006}}}}": "[postgres] [25006]",
	} {
		p := resolveClientScenario(t, "  client: "+fields).Target.ReplicaProgram()
		if got := fmt.Sprint(p.Client, p.UnknownErrors); got != want {
			t.Errorf("client: %s: got %s, want %s", fields, got, want)
		}
	}
}

func TestInvalidUnknownErrorsAreRejected(t *testing.T) {
	for text, want := range map[string]string{ // each case has its error on the last line
		`{redis: {unknown: [MOVED, " "]}}`:     "is empty",
		"{redis: {unknown: -TRYAGAIN}}":        "remove the -",
		`{redis: {unknown: "MOVED|TRYAGAIN"}}`: "write [MOVED, TRYAGAIN]",
		"{redis: {rejected: [BUSY]}}":          "list exceptions in unknown",

		"redis\n  groups:\n    a: {nodes: 1}\n    b: {client: {redis: {unknown: MOVED}}}": "replicas differ in client",
	} {
		text = clientScenario + "  client: " + text
		_, err := Parse([]byte(text), "x.yaml")
		e, ok := errors.AsType[*Error](err)
		if !ok || !strings.Contains(e.Msg+e.Hint, want) || e.Line != strings.Count(text, "\n")+1 {
			t.Errorf("%s\n%v\nwant %q on the last line", text, err, want)
		}
	}
}
