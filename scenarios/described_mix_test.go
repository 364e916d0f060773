package scenarios

import (
	"fmt"
	"testing"

	"brownout/internal/plan"
)

func mustResolveOwnStore(t *testing.T, fields, rest string) *plan.Plan {
	t.Helper()
	p, err := ResolveBrief(mustLoadText(t, ownStore(fields, rest), "seed=1"), 1, "")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestLoadWithoutAMixSendsEachDescribedOperation(t *testing.T) {
	const cas = `, cas: {path: "/{key}", headers: {If-Match: "{version}"}}`
	for _, tt := range []struct{ requests, workload, want string }{
		{"", "", "[get put]"},
		{cas, "", "[get put cas]"},
		{cas + `, delete: "/{key}"`, "", "[get put cas delete]"},
		{cas, "workload: {mix: {put: 100%}}", "[put]"},
	} {
		fields := `client: {http: {get: "/{key}", put: "/{key}"` + tt.requests + "}}"
		p := mustResolveOwnStore(t, fields, "version: 1\nname: s\ntimeline: {baseline: 1s}\n"+tt.workload)
		if got := fmt.Sprint(p.Load.Kinds()); got != tt.want {
			t.Errorf("%+v: got %s", tt, got)
		}
	}
}
