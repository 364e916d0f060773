package serve

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"brownout/internal/plan"
	"brownout/internal/report/html"
	"brownout/internal/run"
)

func TestRunsOfASweepAreListedWithTheSettingsThatDiffer(t *testing.T) {
	sweep := t.TempDir()
	for name, timeout := range map[string]time.Duration{"a": time.Second, "b": 50 * time.Millisecond} {
		dir := filepath.Join(sweep, run.StoreDir, name)
		if err := os.CopyFS(dir, os.DirFS("../../analysis/judge/testdata/pass")); err != nil {
			t.Fatal(err)
		}

		var p plan.Plan
		if err := run.ReadJSON(os.DirFS(dir), run.PlanFile, &p); err != nil {
			t.Fatal(err)
		}
		p.Load.Timeout = timeout
		p.Faults = p.Faults[:1]
		if name == "b" {
			p.Faults = nil
		}
		if err := run.WriteFile(filepath.Join(dir, run.PlanFile), plan.Encode(&p)); err != nil {
			t.Fatal(err)
		}
	}

	_, body, _ := get(openSite(t, sweep, "127.0.0.1:0"), "/runs.json")
	var got struct{ Runs []html.Summary }
	if err := json.Unmarshal([]byte(body), &got); err != nil {
		t.Fatal(err, body)
	}

	var names []string
	for _, r := range got.Runs {
		names = append(append(names, r.Run), r.Settings...)
	}
	want := []string{"b", "load.timeout=50ms", "a", "faults[0].kind=disk.delay", "load.timeout=1s"}
	if !slices.Equal(names, want) {
		t.Errorf("%q, want %q", names, want)
	}
}
