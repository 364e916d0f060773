package runner_test

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/report/html"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/scenarios"
)

// briefRunOptions returns the options of a very short run, in a new directory.
func briefRunOptions(t *testing.T, fields string) runner.Options {
	t.Helper()
	source := []byte("version: 1\nname: series\ntimeline: {baseline: 200ms}\n" + fields)
	sc, err := scenarios.Parse(source, "series.yaml")
	if err != nil {
		t.Fatal(err)
	}
	p, err := scenarios.ResolveBrief(sc, 1, "test")
	if err != nil {
		t.Fatal(err)
	}
	return runner.Options{Plan: p, Source: source, Dir: t.TempDir(), ID: runner.NewID("series"), MinimalTelemetry: true}
}

// slowStartScenario describes a store that is slow to initialize. Its two format arguments are appended to the init
// command and the setup command. /notes/init exists only if init really ran, and not after a start from saved disks.
const slowStartScenario = `
target:
  kind: exec
  nodes: 1
  port: 6379
  client: redis
  command: [sh, -c, exec /brownout kvserver -config /run/kv.json]
  files:
    run/kv.json: |
      {"id": "n1", "dir": "/data/kv", "client": ":6379", "raft": "127.0.0.1:7000", "kick": true,
       "peers": [{"id": "n1", "client": "127.0.0.1:6379", "raft": "127.0.0.1:7000"}]}
  init: sleep 1.5 && touch /notes/init /data/a && ln /data/a /data/b && %s
  setup: [{command: "test /data/a -ef /data/b -a -O /data/a && touch /notes/setup && %s"}]
workload: {keys: {count: 2}, load: {rate: 100/s, clients: 1}}
`

func TestLiveRepeatedRunsStartFromCopiesOfAlreadyInitializedDisks(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	for _, tt := range []struct {
		name, init, setup string
		log               string
		wantInit          bool
	}{
		{"init is skipped and setup repeated", "true", "true", "further clusters", false},
		{"init writes outside the disk", "touch /run/conf", "true", "creates n1:/run/conf", true},
		{"a start from the copy fails", "true", "test -e /notes/init", "further clusters", true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			logged := make(chan string, 2)
			s := &runner.Series{Dir: t.TempDir(), Logf: func(f string, a ...any) { logged <- fmt.Sprintf(f, a...) }}
			defer s.Close()
			fields := fmt.Sprintf(slowStartScenario, tt.init, tt.setup)
			first := s.Run(t.Context(), briefRunOptions(t, fields))
			select {
			case line := <-logged:
				if !strings.Contains(line, tt.log) {
					t.Fatalf("logged %q, want %q", line, tt.log)
				}
			case <-time.After(time.Minute):
				t.Fatalf("no disks were saved after the first run: %s, %v", first.Result.Why, first.Err)
			}
			out := s.Run(t.Context(), briefRunOptions(t, fields))
			if out.Result.Durability.Verdict != "ok" {
				t.Errorf("the second run checked no writes: %s, %v", out.Result.Why, out.Err)
			}
			for step, want := range map[string]bool{"init": tt.wantInit, "setup": true} {
				if _, err := fs.Stat(run.FS(out.Dir), "nodes/n1/notes/"+step); (err == nil) != want {
					t.Errorf("%s ran: %v, want %v", step, err == nil, want)
				}
			}
			err := s.Close()
			if left, _ := os.ReadDir(s.Dir); err != nil || len(left) > 0 {
				t.Errorf("Close left %v, %v", left, err)
			}
		})
	}
}

func TestLiveRepeatedRunsMeasureMaximumThroughputOnce(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	s := &runner.Series{Dir: t.TempDir(), Logf: t.Logf}
	var rates []float64
	calibrations := 0
	for range 2 {
		o := briefRunOptions(t, "target: {nodes: 1}\nworkload: {load: {rate: 10% of max, clients: 1}}")
		o.Event = func(e run.Event) {
			if e.Type == run.LoadStarted {
				d, _ := run.Unpack[run.LoadStartData](e)
				rates = append(rates, d.RatePerS)
			} else if strings.HasPrefix(e.Text, "calibrate") {
				calibrations++
			}
		}
		s.Run(t.Context(), o)
	}
	if calibrations != 1 || len(rates) != 2 || rates[0] == 0 || rates[0] != rates[1] {
		t.Errorf("%d calibrations, rates %v; want one, and the same rate twice", calibrations, rates)
	}
}

func TestLiveReportsAreSkippedForARunThatWillBeDiscarded(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	for _, kept := range []bool{true, false} {
		o := briefRunOptions(t, "target: {nodes: 1}\nworkload: {load: {rate: 100/s, clients: 1}}")
		o.WillDiscard = func(run.Result) bool { return !kept }
		res := runner.Run(t.Context(), o).Result
		_, err := os.Stat(filepath.Join(o.Dir, html.FileName))
		if res.Verdict == "" || (err == nil) != kept || (res.Diagnosis.Answer != "") != kept {
			t.Errorf("kept %v: verdict %q, diagnosis %q, report: %v", kept, res.Verdict, res.Diagnosis.Answer, err)
		}
	}
}
