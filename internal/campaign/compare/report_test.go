package compare

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/analysis/metric"
	"brownout/internal/dev/needs"
	"brownout/internal/history"
	"brownout/internal/run"
)

var printedNumberPattern = regexp.MustCompile(`^([-+]?[0-9.]+)(ns|µs|ms|s|/s|%|pp)`)

// parseCell returns the number at the start of a table cell, in ns for a time, and the largest rounding error that its
// printed digits allow.
func parseCell(t *testing.T, cell string) (v, rounding float64) {
	t.Helper()
	m := printedNumberPattern.FindStringSubmatch(cell)
	if m == nil {
		t.Fatalf("%q is no number", cell)
	}
	v, _ = strconv.ParseFloat(m[1], 64)
	_, decimals, _ := strings.Cut(m[1], ".")
	unit := max(1, map[string]float64{"µs": 1e3, "ms": 1e6, "s": 1e9}[m[2]])
	return v * unit, math.Pow(10, -float64(len(decimals))) / 2
}

// TestPrintedValuesAgreeWithPrintedChange uses random skewed samples of any magnitude, which include unusable pairs.
func TestPrintedValuesAgreeWithPrintedChange(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	shown := 0
	for i := range 600 {
		q := metric.Gate{Query: metric.NewQuery([]string{"p50", "throughput", "errors"}[i%3], metric.AllOps, metric.Period{})}
		size, ratio, noise := math.Pow(10, 1+9*rng.Float64()), math.Exp(2*rng.NormFloat64()), rng.Float64()/4
		if q.IsOutcome() {
			size = rng.Float64()
		}
		var a, b []metric.Measurement
		for range 2 + rng.IntN(8) {
			v := size * math.Exp(rng.NormFloat64())
			a = append(a, metric.Measurement{Value: v, N: 99})
			b = append(b, metric.Measurement{Value: v * ratio * math.Exp(noise*rng.NormFloat64()), N: 99})
		}
		a, b = append(a, metric.Measurement{Value: 7 * size}), append(b, metric.Measurement{Problem: "not verified"})
		answer := compareMetric(q, a, b, 0.05, 10)
		cells := answer.tableRow(answer.resultText(10)).Cells
		if zero := *answer.Low <= 0 && *answer.High >= 0; zero != (cells[3] == "~") {
			t.Fatalf("%q: ~ must mean that the interval contains 0", cells)
		}
		if cells[3] == "~" {
			continue
		}
		shown++
		x, _ := parseCell(t, cells[1])
		y, _ := parseCell(t, cells[2])
		change, rounding := parseCell(t, cells[3])
		want, slack := 100*(y/x-1), 0.1*y/x // The slack allows for a and b being printed with four digits.
		if q.IsOutcome() {
			want, slack = y-x, 0.01
		}
		if math.Abs(change-want) > rounding*1.0001 {
			t.Fatalf("%q: a and b differ by %v", cells, want)
		}
		if math.Abs(change-*answer.Change) > rounding+slack {
			t.Fatalf("%q: change_pct is %v", cells, *answer.Change)
		}
		if worse := (*answer.Change > 0) != (q.Metric.Name == "throughput"); worse != (cells[6] == "regression") {
			t.Fatalf("%q of %s", cells, q)
		}
	}
	if shown < 300 {
		t.Errorf("only %d changes were significant", shown)
	}
}

func TestConfidenceIsNeverRoundedUp(t *testing.T) {
	for risk, want := range map[float64]string{0.05: "95%", 0.002: "99.8%", 0.00025: "99.975%", 0.002 / 6: "99.966%"} {
		if got := formatConfidence(risk); got != want {
			t.Errorf("confidence(%v) = %s, want %s", risk, got, want)
		}
	}
}

func slowPutStore(pair int, kind history.Kind, rng *rand.Rand) (history.Outcome, time.Duration) {
	outcome, took := healthyStore(pair, kind, rng)
	if kind == history.Put {
		took = took * 3 / 2
	}
	return outcome, took
}

const injectionText = "</td><img src=x onerror=alert(1)>\x1b[2J\n::error::|`"

func TestJUnitAndGitHubReportsShowResultsAndEscapeInput(t *testing.T) {
	const puts, gets = "p50(put) in baseline < +10%", "p50(get) in baseline < +10%"
	for _, tt := range []struct {
		name               string
		a, b               store
		gates              []string
		failures, errors   int
		annotations, table string
	}{
		{"gates pass", healthyStore, healthyStore, []string{gets, gets}, 0, 0, "", "gate passed"},
		{"a gate fails", healthyStore, slowPutStore, []string{puts, gets}, 2, 0, "::error", "regression, gate failed"},
		{"a regression without a gate", healthyStore, slowPutStore, nil, 0, 0, "::warning", "regression"},
		{"an improvement", slowPutStore, healthyStore, nil, 0, 0, "", "improvement"},
		{"inconclusive", healthyStore, refusingStore(0.05), []string{puts}, 0, 2, "::warning", "inconclusive"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			e := compareStores(t, tt.a, tt.b, tt.gates...)
			e.Scenario, e.B = injectionText, []string{injectionText}
			r := e.Report("")
			var text, junit, github, summary bytes.Buffer
			if err := errors.Join(r.Text(&text), r.JUnit(&junit), r.GitHub(&github),
				r.StepSummary(&summary, 0)); err != nil {
				t.Fatal(err)
			}
			var got struct {
				Suite struct {
					Tests    int `xml:"tests,attr"`
					Failures int `xml:"failures,attr"`
					Errors   int `xml:"errors,attr"`
					Cases    []struct {
						Name string `xml:"name,attr"`
					} `xml:"testcase"`
				} `xml:"testsuite"`
			}
			err := xml.Unmarshal(junit.Bytes(), &got)
			if s := got.Suite; err != nil || s.Tests != len(e.Results)+1 || s.Cases[0] == s.Cases[1] ||
				s.Failures != tt.failures || strings.Count(junit.String(), "<failure ") != tt.failures ||
				s.Errors != tt.errors || strings.Count(junit.String(), "<error ") != tt.errors {
				t.Errorf("%v\n%s", err, &junit)
			}
			var commands []string
			for line := range strings.Lines(github.String()) {
				commands = append(commands, strings.Fields(line)[0])
			}
			if strings.Join(commands, " ") != tt.annotations {
				t.Errorf("annotations, want %q:\n%s", tt.annotations, &github)
			}
			for _, out := range []string{text.String(), summary.String()} {
				if !strings.Contains(out, tt.table) || strings.Contains(out, "\x1b") || strings.Contains(out, "\n::") {
					t.Errorf("want %q and no control character in:\n%s", tt.table, out)
				}
			}
			if !strings.HasPrefix(text.String(), strings.ToUpper(string(e.Verdict))+"  "+e.Why+"\n") {
				t.Errorf("the verdict is not first:\n%s", &text)
			}
			before := int64(maxStepSummaryBytes - summary.Len() + 1)
			summary.Reset()
			if r.StepSummary(&summary, before); summary.Len() == 0 ||
				before+int64(summary.Len()) > maxStepSummaryBytes {
				t.Errorf("%d bytes were added to a step summary of %d", summary.Len(), before)
			}
		})
	}
}

// Older versions stored no summaries. The stored comparison includes a metric that an early interim analysis decided,
// and a target that stalled.
func TestReadsComparisonStoredByAnOlderVersion(t *testing.T) {
	e := compareStores(t, healthyStore,
		func(pair int, kind history.Kind, rng *rand.Rand) (history.Outcome, time.Duration) {
			if pair == 6 {
				return history.Unknown, 0
			}
			return slowPutStore(pair, kind, rng)
		}, "p50(put) in baseline < +10%", "throughput > -0.001%", "p50(get) in baseline < +0%")
	if e.Results[0].Pairs != 4 || len(e.Pairs) != 8 {
		t.Fatalf("%d of %d pairs", e.Results[0].Pairs, len(e.Pairs))
	}
	b, err := json.Marshal(e)
	if err != nil {
		t.Fatal(err)
	}
	b = regexp.MustCompile(`,"(unit|idle|too_few)":[^,}]+|,"._summary":\{[^}]+\}`).ReplaceAll(b, nil)
	old, err := Read(fstest.MapFS{File: {Data: b}})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(slices.Concat(e.Results, e.SecondaryResults),
		slices.Concat(old.Results, old.SecondaryResults)); diff != "" {
		t.Errorf("(-written +read):\n%s", diff)
	}
}

func TestExternalComparisonPagesRenderInABrowser(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a browser")
	}
	t.Parallel()
	const web = "../../report/html/web"
	needs.Host(t, needs.Browser(web))
	chromium, _ := exec.LookPath("chromium")
	e := compareStores(t, healthyStore, slowPutStore)
	e.Scenario, e.B, e.Pairs[0].A.Why = injectionText, []string{injectionText, strings.Repeat("x", 200)}, injectionText
	e.Pairs[0].A.Verdict = run.Fail
	stored := StoredRun{Dir: injectionText, Why: injectionText, Result: run.Result{Phases: []run.Phase{
		{Name: injectionText, Ops: map[string]run.Ops{"put": {OK: 9, Response: run.Quantiles{P50: 5e6}}}},
	}}}
	args := []string{web + "/test/static.js", chromium}
	for _, r := range []*Report{e.Report(""), NewRunComparison(stored, stored, nil).Report()} {
		dir := t.TempDir()
		if err := r.WriteFiles(dir); err != nil {
			t.Fatal(err)
		}
		args = append(args, filepath.Join(dir, PageFile))
	}
	if out, err := exec.CommandContext(t.Context(), "node", args...).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestWritingReportFilesDoesNotFollowSymlinks(t *testing.T) {
	dir, victim := t.TempDir(), filepath.Join(t.TempDir(), "victim")
	if err := errors.Join(os.WriteFile(victim, nil, 0o644),
		os.Symlink(victim, filepath.Join(dir, PageFile))); err != nil {
		t.Fatal(err)
	}
	if err := new(Experiment).Report(dir).WriteFiles(dir); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(victim); err != nil || len(b) > 0 {
		t.Errorf("the link's target has %d bytes, %v", len(b), err)
	}
}
