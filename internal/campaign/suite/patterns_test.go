package suite

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestScenariosAreSelectedByPathGlobOrBuiltInName(t *testing.T) {
	t.Chdir(t.TempDir())
	const scenario = "version: 1\nname: a\ntimeline: {}\n"
	for file, text := range map[string]string{
		"a.yaml":                  scenario,
		"wrong.yml":               "version: 1\ntimelin: {}\nexpect: []\n",
		"compose.yaml":            "version: 3\nservices: {}\n",
		"sweep.yaml":              scenario + "vary: {}\n",
		"notes.txt":               scenario,
		"sub/b.yaml":              scenario,
		"sub/deep/c.yaml":         scenario,
		".github/job.yaml":        scenario,
		"sub/testdata/d.yaml":     scenario,
		"runs/x_1/scenario.yaml":  scenario,
		"runs/x_1/plan.json":      "{}",
		"elsewhere/quickstart":    scenario,
		"elsewhere/other/no.yaml": "on: [push]\n",
	} {
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, tt := range []struct {
		patterns string
		want     []string
		err      string
	}{
		{"./...", []string{"a.yaml", "sub/b.yaml", "sub/deep/c.yaml", "wrong.yml"}, ""},
		{"...", []string{"a.yaml", "sub/b.yaml", "sub/deep/c.yaml", "wrong.yml"}, ""},
		{"sub/…", []string{"sub/b.yaml", "sub/deep/c.yaml"}, ""},
		{".", []string{"a.yaml", "wrong.yml"}, ""},
		{"./sub", []string{"sub/b.yaml"}, ""},
		{"sub/*.yaml a.yaml", []string{"sub/b.yaml", "a.yaml"}, ""},
		{"a.yaml ./a.yaml sub ./...", []string{"a.yaml", "sub/b.yaml", "sub/deep/c.yaml", "wrong.yml"}, ""},
		{"quickstart a.yaml quickstart", []string{"quickstart", "a.yaml"}, ""},
		{"kill-*", []string{"kill-follower", "kill-leader"}, ""},
		{"bug-stale-f*", []string{"bug-stale-follower-read"}, ""},
		{"elsewhere/...", nil, "elsewhere/...: no scenario matches"},
		{"nothing-*", nil, "nothing-*: no scenario matches"},
		{"nowhere/...", nil, "nowhere: no such file or directory"},
		{"net-[", nil, "syntax error in pattern"},
		{"nowhere.yaml", []string{"nowhere.yaml"}, ""}, // Loading the file reports the error.
	} {
		t.Run(tt.patterns, func(t *testing.T) {
			got, err := Match(strings.Fields(tt.patterns))
			if (err == nil) != (tt.err == "") || (err != nil && !strings.Contains(err.Error(), tt.err)) {
				t.Errorf("error %v, want %q", err, tt.err)
			}
			if d := cmp.Diff(tt.want, got); d != "" {
				t.Errorf("-want +got:\n%s", d)
			}
		})
	}
}
