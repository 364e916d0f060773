package scenarios

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/escape/secret"
	"brownout/internal/plan"
)

// TestRequestNameIsNotMaskedEvenIfItEqualsAPassword checks that the stored plan keeps the name of a request even if a
// password has the same text.
func TestRequestNameIsNotMaskedEvenIfItEqualsAPassword(t *testing.T) {
	const text = `version: 1
name: shop
target: {kind: exec, port: 80, command: serve, env: {DB_PASSWORD: baskets, API_TOKEN: invoicing}}
workload: {kind: http, requests: [{name: baskets, path: /}, {name: invoicing_run, path: /}]}
timeline: {baseline: 2s}
expect: [p99(invoicing_run) in baseline < 1s]
`
	file := filepath.Join(t.TempDir(), "shop.yaml")
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	s, _, err := Load(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	p, err := Resolve(s, 1, "")
	if err != nil {
		t.Fatal(err)
	}
	masked := secret.MaskJSON(plan.Encode(p))
	var stored plan.Plan
	if err := json.Unmarshal(masked, &stored); err != nil {
		t.Fatal(err)
	}
	if stored.Load.HTTP.Requests[0].Name != "baskets" || stored.Expect[0].Text != p.Expect[0].Text {
		t.Errorf("the stored plan has %+v and %+v", stored.Load.HTTP.Requests, stored.Expect)
	}
	if env, _ := json.Marshal(stored.Target); strings.Contains(string(env), "baskets") {
		t.Errorf("the password is not masked where it is declared: %s", env)
	}
}
