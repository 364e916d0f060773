package serve

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/report/html"
	"brownout/internal/run"
)

const (
	hostileMarkup  = `</script><img src="x" onerror="alert(1)"><b>&amp;"'`
	hostileRunName = `javascript:alert('<b>1')?#%2e &`
)

// newRunsDir creates a directory of recorded runs: one for each verdict, two damaged runs, one in progress, one with
// markup in its text fields, a link to a run elsewhere, and a directory that is not a run.
func newRunsDir(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	recorded := filepath.Join("..", "..", "analysis", "judge", "testdata")
	add := func(name, verdict string) string {
		to := filepath.Join(dir, name)
		if err := os.CopyFS(to, os.DirFS(filepath.Join(recorded, verdict))); err != nil {
			t.Fatal(err)
		}
		m, err := run.ReadManifest(os.DirFS(to))
		if err != nil {
			t.Fatal(err)
		}
		m.Started = "2026-05-04T03:02:01.5Z"
		if err := run.WriteManifest(to, m); err != nil {
			t.Fatal(err)
		}
		return to
	}
	for _, verdict := range []string{"pass", "fail", "violation", "inconclusive"} {
		add("run-"+verdict, verdict)
	}
	old := time.Now().Add(-time.Hour)
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	check(os.Truncate(filepath.Join(add("run-torn", "pass"), run.ResultFile), 900))
	check(os.Remove(filepath.Join(add("run-live", "pass"), run.ResultFile)))
	killed := add("run-killed", "fail")
	check(os.Remove(filepath.Join(killed, run.ResultFile)))
	for _, name := range []string{run.ManifestFile, run.EventsFile, run.HistoryFile} {
		check(os.Chtimes(filepath.Join(killed, name), old, old))
	}
	odd := add(hostileRunName, "fail")
	b, err := os.ReadFile(filepath.Join(odd, run.ResultFile))
	check(err)
	var r run.Result
	check(json.Unmarshal(b, &r))
	r.Scenario, r.Target.Kind, r.Verdict, r.Why = hostileMarkup, hostileMarkup, run.Fail, hostileMarkup
	for i := range r.Faults {
		r.Faults[i].Kind = hostileMarkup
	}
	r.Expectations = nil
	check(run.WriteResult(odd, r))
	elsewhere := t.TempDir()
	check(os.CopyFS(elsewhere, os.DirFS(filepath.Join(recorded, "pass"))))
	check(os.Symlink(elsewhere, filepath.Join(dir, "run-elsewhere")))
	check(os.Symlink("run-pass", filepath.Join(dir, "latest")))
	check(os.WriteFile(filepath.Join(elsewhere, "secret"), []byte("secret"), 0o644))
	check(os.Symlink(filepath.Join(elsewhere, "secret"), filepath.Join(dir, "run-pass", html.FileName)))
	check(os.Mkdir(filepath.Join(dir, "notes"), 0o755))
	return dir
}

func openSite(t testing.TB, dir, address string) *Site {
	t.Helper()
	s, err := New(dir, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

// get sends a GET request to the site as a local browser would, and returns the status, body and headers.
func get(s *Site, path string) (int, string, http.Header) {
	w := httptest.NewRecorder()
	path = strings.TrimPrefix(path, "/"+s.token) // A redirect's target has it already.
	s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://127.0.0.1:7777/"+s.token+path, nil))
	return w.Code, w.Body.String(), w.Header()
}

func TestRunListReportsVerdictsAndMissingFiles(t *testing.T) {
	s := openSite(t, newRunsDir(t), "127.0.0.1:0")
	_, body, _ := get(s, "/runs.json")
	var got struct{ Runs []html.Summary }
	if err := json.Unmarshal([]byte(body), &got); err != nil {
		t.Fatal(err, body)
	}
	want := map[string][2]string{ // the expected verdict and message about missing data, by run
		"run-pass":      {"pass", ""},
		"run-fail":      {"fail", ""},
		"run-violation": {"violation", ""},
		"run-torn":      {"", "result.json:"},
		"run-killed":    {"", "result.json is missing"},
		"run-live":      {"running", ""},
		"run-elsewhere": {html.VerdictLinkedOutside, ""},
		hostileRunName:  {"fail", ""},
	}
	for _, r := range got.Runs {
		w, ok := want[r.Run]
		if lacks := strings.Join(r.Lacks, " "); ok &&
			(r.Verdict != w[0] || !strings.Contains(lacks, w[1]) || (w[1] == "" && lacks != "")) {
			t.Errorf("%s: verdict %q, missing %q; want %q", r.Run, r.Verdict, r.Lacks, w)
		}
		delete(want, r.Run)
	}
	if len(want) > 0 || len(got.Runs) != 9 {
		t.Errorf("%d runs, without %v", len(got.Runs), want)
	}
}

func TestServerServesOnlyItsOwnPagesAndRunReports(t *testing.T) {
	dir := newRunsDir(t)
	s := openSite(t, dir, "127.0.0.1:0")
	for path, want := range map[string]int{
		"/": 200, "/web/chart.js": 200, "/runs/run-pass": 200, "/runs/run-live": 200,
		"/runs/" + url.PathEscape(hostileRunName): 200,
		"/beside.json?run=run-pass&run=run-fail":  200,
		"/runs/run-elsewhere":                     404, "/runs/notes": 404, "/runs/%2e%2e": 404,
		"/runs/..%2f..%2fetc": 404, "/runs/": 404, "/runs/.": 404,
		"/runs/run-pass/manifest.json": 404, "/beside.json?run=../run-pass": 404, "/beside.json?run=run-elsewhere": 404,
		"/beside.json": 400, "/etc/passwd": 404,
	} {
		code, body, header := get(s, path)
		// Follow the redirect to the cleaned path.
		if code == http.StatusTemporaryRedirect || code == http.StatusMovedPermanently {
			code, body, header = get(s, header.Get("Location"))
		}
		if (code != want && (want != 404 || body == "" || strings.Contains(path, "run"))) ||
			strings.Contains(body, "secret") {
			t.Errorf("%s: %d, want %d: %.200s", path, code, want, body)
		}
		if header.Get("Content-Security-Policy") == "" {
			t.Errorf("%s has no policy", path)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "run-fail", html.FileName)); err == nil {
		t.Error("a page was written into a run's directory")
	}
}

func TestServedReportLeadsToThePagesOfItsViolations(t *testing.T) {
	dir := newRunsDir(t)
	pages := fstest.MapFS{"1.porcupine.html": {Data: []byte("drawn")}, "1.json": {}}
	if err := os.CopyFS(filepath.Join(dir, "run-violation", run.ViolationsDir), pages); err != nil {
		t.Fatal(err)
	}
	s := openSite(t, dir, "127.0.0.1:0")

	const link = "violations/1.porcupine.html"
	_, _, redirect := get(s, "/runs/run-violation")
	_, report, _ := get(s, redirect.Get("Location"))
	_, page, header := get(s, path.Join(path.Dir(redirect.Get("Location")), link))
	if !strings.Contains(report, `href="`+link) || page != "drawn" || header.Get("Content-Security-Policy") != reportPolicy {
		t.Errorf("the report lacks the link, or it leads to %q with the headers %v", page, header)
	}

	for _, name := range []string{"1.json", "2.html", "..%2freport.html", "..%2f..%2frun-pass%2freport.html"} {
		if code, _, _ := get(s, "/runs/run-violation/violations/"+name); code != http.StatusNotFound {
			t.Errorf("%s: status %d", name, code)
		}
	}
}

func TestServerRejectsForeignHostHeadersAndWriteMethods(t *testing.T) {
	dir := newRunsDir(t)
	for _, tt := range []struct {
		address, method, host string
		want                  int
	}{
		{"127.0.0.1:7777", "GET", "127.0.0.1:7777", 200},
		{"127.0.0.1:7777", "HEAD", "localhost:7777", 200},
		{"127.0.0.1:7777", "GET", "[::1]:8080", 200}, // a request that was forwarded from another port
		{"127.0.0.1:7777", "GET", "example.com", 421},
		{"127.0.0.1:7777", "GET", "127.0.0.1.example.com:7777", 421},
		{"127.0.0.1:7777", "GET", "192.0.2.7:7777", 421},
		{"127.0.0.1:7777", "GET", "", 421},
		{"127.0.0.1:7777", "POST", "127.0.0.1:7777", 405},
		{"127.0.0.1:7777", "DELETE", "127.0.0.1:7777", 405},
		{"0.0.0.0:7777", "GET", "192.0.2.7:7777", 200},
		{"0.0.0.0:7777", "GET", "example.com:7777", 421},
		{"lab.example:7777", "GET", "lab.example:7777", 200},
	} {
		w := httptest.NewRecorder()
		s := openSite(t, dir, tt.address)
		r := httptest.NewRequest(tt.method, "/"+s.token+"/runs.json", nil)
		r.Host = tt.host
		s.Handler().ServeHTTP(w, r)
		if w.Code != tt.want {
			t.Errorf("at %s: %s for host %q: %d, want %d", tt.address, tt.method, tt.host, w.Code, tt.want)
		}
	}
}

func TestSiteAnswersOnlyBelowItsOwnToken(t *testing.T) {
	dir := newRunsDir(t)
	s, other := openSite(t, dir, "127.0.0.1:0"), openSite(t, dir, "127.0.0.1:0")
	for path, want := range map[string]int{
		"/" + s.token + "/runs.json":     http.StatusOK,
		"/" + s.token:                    http.StatusTemporaryRedirect,
		"/":                              http.StatusForbidden,
		"/runs.json":                     http.StatusForbidden,
		"/runs/fail/report.html":         http.StatusForbidden,
		"/" + other.token + "/runs.json": http.StatusForbidden,
		"/" + s.token + "x/runs.json":    http.StatusForbidden,
	} {
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
		if w.Code != want || (want == http.StatusForbidden && strings.Contains(w.Body.String(), s.token)) {
			t.Errorf("%s: %d %q, want %d", path, w.Code, w.Body, want)
		}
	}
}

// TestExternalRunListPageWorksInABrowser drives the list of runs in a browser. The steps are in
// internal/report/html/web/test/serve.js.
func TestExternalRunListPageWorksInABrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	needs.Host(t, needs.Browser("../html/web"))
	dir := newRunsDir(t)
	s := openSite(t, dir, "127.0.0.1:0")
	server := httptest.NewServer(s.Handler())
	defer server.Close()
	chromium, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), "node", "../html/web/test/serve.js", chromium, s.URL(server.Listener),
		dir).CombinedOutput()
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	t.Logf("%s", out)
}

// BenchmarkList measures the first, uncached request for a list of 1000 runs. The goal is one second.
func BenchmarkList(b *testing.B) {
	dir := b.TempDir()
	for i := range 1000 {
		to := filepath.Join(dir, fmt.Sprintf("run-%04d", i))
		if err := os.Mkdir(to, 0o755); err != nil {
			b.Fatal(err)
		}
		for _, name := range []string{run.ResultFile, run.ManifestFile} {
			from, err := os.ReadFile(filepath.Join("..", "..", "analysis", "judge", "testdata", "fail", name))
			if err == nil {
				err = os.WriteFile(filepath.Join(to, name), from, 0o644)
			}
			if err != nil {
				b.Fatal(err)
			}
		}
	}
	for b.Loop() {
		s := openSite(b, dir, "127.0.0.1:0")
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/"+s.token+"/runs.json", nil))
		n, _ := io.Copy(io.Discard, w.Body)
		b.ReportMetric(float64(n)/1e3, "KB")
	}
}
