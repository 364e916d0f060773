package run

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestRunDirectoryIsFoundByRunIDOrTheWordLatest(t *testing.T) {
	store := filepath.Join(t.TempDir(), StoreDir)
	ids := []string{
		NewID(time.Unix(1000, 0), "quickstart", "aa11"),
		NewID(time.Unix(2000, 0), "everything", "bb22"),
		NewID(time.Unix(3000, 0), "quickstart", "ab33"),
	}
	for _, id := range ids {
		dir := filepath.Join(store, id)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, ManifestFile), []byte("{}"), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := MarkLatest(store, id); err != nil {
			t.Fatal(err)
		}
	}
	clusterDir := filepath.Join(store, NewID(time.Unix(4000, 0), "up", "cc44")) // the directory of a long-running cluster
	if err := os.MkdirAll(clusterDir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(clusterDir, PlanFile), []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	if to, err := os.Readlink(filepath.Join(store, "latest")); err != nil || to != ids[2] {
		t.Errorf("latest = %q, %v; want %q", to, err, ids[2])
	}
	for _, tt := range []struct {
		name, word, want, err string
	}{
		{"latest run", "latest", ids[2], ""},
		{"second latest run", "latest~1", ids[1], ""},
		{"offset beyond the oldest run", "latest~3", "", "holds 3 runs"},
		{"offset is not a number", "latest~x", "", "is not a number"},
		{"full run id", ids[0], ids[0], ""},
		{"prefix of the id's random suffix", "bb", ids[1], ""},
		{"a prefix that is not unique", "a", "", "2 runs match"},
		{"prefix of the id's timestamp", ids[1][:19], ids[1], ""},
		{"empty reference", "", "", "empty name"},
		{"nothing", "zz", "", "none of the 3"},
		{"a path", filepath.Join(store, ids[0]), ids[0], ""},
		{"path of a directory that is not a run", store, "", "not a run directory"},
		{"directory of a long-running cluster", clusterDir, "", "not a run directory"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, err := Find(store, tt.word)
			switch {
			case tt.err != "":
				if err == nil || !strings.Contains(err.Error(), tt.err) {
					t.Errorf("Find(%q) = %q, %v; want an error with %q", tt.word, got, err, tt.err)
				}
			case err != nil || filepath.Base(got) != tt.want:
				t.Errorf("Find(%q) = %q, %v; want %q", tt.word, got, err, tt.want)
			}
		})
	}
}

// TestRegisteredRunIsFoundUntilItsDirectoryIsRemoved checks that the store finds runs in other directories until those
// runs are removed.
func TestRegisteredRunIsFoundUntilItsDirectoryIsRemoved(t *testing.T) {
	base := t.TempDir()
	store, out := filepath.Join(base, StoreDir), filepath.Join(base, "out")
	create := func(dir, scenario string) {
		t.Helper()
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		m := Manifest{Schema: ManifestSchema, Scenario: scenario, Number: NextSequenceNumber(dir, scenario)}
		if err := WriteManifest(dir, m); err != nil {
			t.Fatal(err)
		}
	}
	first, second := NewID(time.Unix(1000, 0), "quickstart", "aa11"), NewID(time.Unix(2000, 0), "quickstart", "bb22")
	create(filepath.Join(store, first), "quickstart")
	create(filepath.Join(out, "x"), "quickstart")
	if err := Register(store, filepath.Join(store, first), first); err != nil {
		t.Fatal(err)
	}
	if err := Register(store, filepath.Join(out, "x"), second); err != nil {
		t.Fatal(err)
	}
	if err := MarkLatest(store, second); err != nil {
		t.Fatal(err)
	}
	if got, err := Find(store, "latest"); err != nil || got != filepath.Join(out, "x") {
		t.Errorf("latest is %q, %v; want the run in %s", got, err, out)
	}
	if got, err := Find(store, "latest~1"); err != nil || got != filepath.Join(store, first) {
		t.Errorf("latest~1 is %q, %v; want the store's own run", got, err)
	}
	if err := os.RemoveAll(out); err != nil {
		t.Fatal(err)
	}
	if ids, err := List(store); err != nil || len(ids) != 1 {
		t.Errorf("after its removal: %v, %v; want one run", ids, err)
	}
	third := NewID(time.Unix(3000, 0), "quickstart", "cc33")
	create(filepath.Join(base, "y"), "quickstart")
	if err := Register(store, filepath.Join(base, "y"), third); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Lstat(filepath.Join(store, second)); err == nil {
		t.Error("the link to a run that is gone is still there")
	}
}

func TestRunSequenceNumberIncreasesPerScenario(t *testing.T) {
	parent := t.TempDir()
	for i, tt := range []struct {
		scenario string
		want     int
	}{{"a", 1}, {"a", 2}, {"b", 1}, {"a", 3}, {"b", 2}} {
		dir := filepath.Join(parent, string(rune('p'+i)))
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		n := NextSequenceNumber(dir, tt.scenario)
		if n != tt.want {
			t.Errorf("run %d of %s has number %d, want %d", i, tt.scenario, n, tt.want)
		}
		if err := WriteManifest(dir, Manifest{Schema: ManifestSchema, Scenario: tt.scenario, Number: n}); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.RemoveAll(filepath.Join(parent, "p")); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(parent, "z"), 0o755); err != nil {
		t.Fatal(err)
	}
	if n := NextSequenceNumber(filepath.Join(parent, "z"), "a"); n != 4 {
		t.Errorf("after the first was removed, the next has number %d, want 4: 3 is taken", n)
	}
}

func TestFindPrefersLocalRunDirectoryOverRunIDPrefix(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, dir := range []string{"a", filepath.Join(StoreDir, NewID(time.Unix(1000, 0), "quickstart", "aa11"))} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, ManifestFile), []byte("{}"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if dir, err := Find(StoreDir, "a"); dir != "a" {
		t.Errorf("Find = %q, %v; want the directory a", dir, err)
	}
}
