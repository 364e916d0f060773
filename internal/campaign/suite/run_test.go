package suite

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"brownout/internal/plan"
	"brownout/internal/report/text"
	"brownout/internal/runner"
)

func TestExitCodeDecidesWhetherSuiteRetriesOrStops(t *testing.T) {
	plans := []*plan.Plan{{Scenario: "a"}, {Scenario: "b"}, {Scenario: "a"}}
	for _, tt := range []struct {
		name           string
		runner         Runner
		timedOut       bool
		codes          []int // the exit code of each run
		wantDirs       string
		wantNotStarted int
		wantCode       int
	}{
		{name: "a failure does not stop the suite", codes: []int{1, 0, 0}, wantDirs: "a-1 b-1 a-2", wantCode: 1},
		{
			name: "fail fast", runner: Runner{FailFast: true}, codes: []int{4, 3},
			wantDirs: "a-1 b-1", wantNotStarted: 1, wantCode: 3,
		},
		{
			name: "each plan has its own retries", runner: Runner{Retries: 1}, codes: []int{4, 0, 4, 0, 0},
			wantDirs: "a-1 a-2 b-1 b-2 a-3",
		},
		{
			name: "retries run out", runner: Runner{Retries: 1}, codes: []int{4, 4, 0, 0},
			wantDirs: "a-1 a-2 b-1 a-3", wantCode: 4,
		},
		{name: "a usage error stops the suite", codes: []int{2}, wantDirs: "a-1", wantNotStarted: 2, wantCode: 2},
		{name: "an interrupt stops the suite", codes: []int{0, 130}, wantDirs: "a-1 b-1", wantNotStarted: 1, wantCode: 130},
		{
			name: "an expired time limit is inconclusive", runner: Runner{Retries: 1}, timedOut: true,
			codes:    []int{130},
			wantDirs: "a-1", wantNotStarted: 2, wantCode: 4,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			ctx := t.Context()
			if tt.timedOut {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, 0)
				defer cancel()
			}
			var dirs []string
			r := tt.runner
			r.OutDir = "out"
			r.Subdirs = true
			r.OptionsFor = func(job Job) runner.Options { return runner.Options{Dir: job.Dir} }
			r.execute = func(_ context.Context, opt runner.Options) text.Outcome {
				return text.Outcome{Dir: opt.Dir, ExitCode: tt.codes[len(dirs)]}
			}
			r.OnRunEnd = func(o text.Outcome) { dirs = append(dirs, filepath.Base(o.Dir)) }
			done, notStarted := r.Run(ctx, plans)
			code := ExitCode(done, notStarted)
			if got := strings.Join(dirs, " "); got != tt.wantDirs || notStarted != tt.wantNotStarted ||
				code != tt.wantCode {
				t.Errorf("ran %s, %d not started, exit %d; want %s, %d, %d", got, notStarted, code, tt.wantDirs,
					tt.wantNotStarted, tt.wantCode)
			}
		})
	}
}

func TestOutputDirectoryPathIsNormalized(t *testing.T) {
	for out, want := range map[string]string{"x/../y": "y", "./y/": "y", "/a/../b": "/b"} {
		if dir := RunDir(out, "id"); dir != want {
			t.Errorf("--out %s is %s, want %s", out, dir, want)
		}
	}
}

func TestMostSevereExitCodeWins(t *testing.T) {
	for _, tt := range []struct {
		name string
		in   []int
		want int
	}{
		{"no runs", nil, 0},
		{"all pass", []int{0, 0}, 0},
		{"a violation outranks a failure", []int{1, 3, 4}, 3},
		{"a failure outranks inconclusive", []int{4, 1, 5}, 1},
		{"inconclusive outranks unsupported", []int{5, 4, 0}, 4},
		{"unsupported outranks a pass", []int{0, 5}, 5},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := WorstCode(tt.in...); got != tt.want {
				t.Errorf("WorstCode(%v) = %d, want %d", tt.in, got, tt.want)
			}
		})
	}
}

func TestSuiteExitCodeAccountsForRetriedAndUnstartedRuns(t *testing.T) {
	for _, tt := range []struct {
		name    string
		done    []text.Outcome
		missing int
		want    int
	}{
		{"all pass", []text.Outcome{{}, {}}, 0, 0},
		{"a retry passes", []text.Outcome{{ExitCode: 4, Again: true}, {}}, 0, 0},
		{"a retry is inconclusive too", []text.Outcome{{ExitCode: 4, Again: true}, {ExitCode: 4}}, 0, 4},
		{"a run was not started", []text.Outcome{{}}, 1, 4},
		{"a failure outranks a run that was not started", []text.Outcome{{ExitCode: 1}}, 1, 1},
	} {
		if got := ExitCode(tt.done, tt.missing); got != tt.want {
			t.Errorf("%s: exit %d, want %d", tt.name, got, tt.want)
		}
	}
}

func TestProgressListsEveryRunBeforeItsEndIsReported(t *testing.T) {
	a, b := &plan.Plan{Scenario: "a"}, &plan.Plan{Scenario: "b"}
	codes := []int{4, 1, 0, 0}
	var got []string

	r := Runner{OutDir: "out", Subdirs: true, Retries: 1}
	r.OptionsFor = func(job Job) runner.Options { return runner.Options{Dir: job.Dir} }
	r.execute = func(_ context.Context, opt runner.Options) text.Outcome {
		code := codes[0]
		codes = codes[1:]
		return text.Outcome{Scenario: opt.Dir[len("out/"):][:1], Dir: opt.Dir, ExitCode: code}
	}
	r.OnProgress = func(_, unfinished []text.Outcome) {
		for _, o := range unfinished {
			got = append(got, filepath.Base(o.Dir))
		}
	}
	r.OnRunEnd = func(o text.Outcome) { got = append(got, "("+filepath.Base(o.Dir)+")") }
	r.Run(t.Context(), []*plan.Plan{a, b, a})

	const want = "a-2 b-1 a-3 (a-1) b-1 a-3 (a-2) a-3 (b-1) (a-3)"
	if strings.Join(got, " ") != want {
		t.Errorf("unfinished and (ended) runs are %v, want %s", got, want)
	}
}
