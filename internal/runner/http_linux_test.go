package runner_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/scenarios/scenariotest"
)

// serveHTTP is the server that the test below runs as its target. It serves a page at /, and answers every PUT with
// status 501.
func serveHTTP(addr string) error {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("PUT /", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotImplemented) })
	return http.ListenAndServe(addr, mux)
}

func TestLiveHTTPLoadCountsSuccessesAndFailuresPerNamedRequest(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "s.yaml")
	if err := os.WriteFile(file, []byte(`version: 1
name: http
target: {kind: exec, nodes: 1, port: 7000, command: [sh, -c, "exec /brownout http-server :7000"]}
workload:
  load: {rate: 40/s, clients: 4}
  timeout: 1m
  requests:
    - {name: get, path: /}
    - {name: put, method: PUT, path: "/{key}", status: 501}
    - {name: typo, path: /missing}
timeline: {baseline: 1s}
`), 0o644); err != nil {
		t.Fatal(err)
	}
	res := scenariotest.Run(t, file)
	ops := res.Phases[0].Ops
	if ops["get"].OK == 0 || ops["put"].OK == 0 || ops["typo"].Fail == 0 || ops["typo"].OK > 0 {
		t.Errorf("operations %+v", ops)
	}
	if why := res.Consistency.Why; res.Consistency.Verdict != run.NotChecked || !strings.Contains(why, "HTTP") {
		t.Errorf("consistency: %s", why)
	}
}
