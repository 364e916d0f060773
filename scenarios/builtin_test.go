package scenarios

import (
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/internal/plan"
)

// issueScenarioPattern matches the names of the built-in scenarios that reproduce a known issue of a real store.
var issueScenarioPattern = regexp.MustCompile(`^sentinel-|^redis-lock-|^(consul|etcd|nats|redis)-\d+(-[a-z]+)?$` +
	`|^(galera|mariadb|postgresql)-|^(etcd|redis|zookeeper)-(directory|first|zeros)-|^nats-(new|endless)-`)

func TestBuiltInScenariosAreValidShortAndDocumented(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	all := List()
	if len(all) < 18 || all[0].Name != "quickstart" {
		t.Fatalf("%d scenarios, first %+v", len(all), all[0])
	}
	for _, e := range all {
		s, _, err := Load(e.Name, nil)
		if err != nil {
			t.Errorf("%s: %v", e.Name, err)
			continue
		}
		if s.Name != e.Name || s.File != "builtin:"+e.Name || e.Summary == "" || len(e.Summary) > 100 ||
			len(s.Timeline.entries()) == 0 {
			t.Errorf("%s: name %q, file %q, summary %q, kinds %v", e.Name, s.Name, s.File, e.Summary, e.Kinds)
		}
		p, err := resolve(s, s.Seed, "v0", describeNoOps)
		if err != nil {
			t.Errorf("%s: %v", e.Name, err)
			continue
		}
		maxDuration := 25 * time.Second
		if e.Name == "quickstart" || e.Name == "everything" {
			maxDuration = 35 * time.Second
		}
		requiredExpectations := []string{"linearizable", "no acknowledged write is lost", "recover"}
		// A scenario that reproduces a known issue needs a specific version of the store, and relies on the checks of
		// its workload. It may take longer, and need not have the standard expectations.
		if issueScenarioPattern.MatchString(e.Name) {
			maxDuration, requiredExpectations = time.Minute, nil
		}
		// The demo has five faults, and must pass on a busy host too, so it sets no limit on timings.
		if e.Name == "demo" {
			maxDuration, requiredExpectations = 36*time.Second, requiredExpectations[:2]
		}
		// This one runs on users' stores, whose speed it does not know.
		if e.Name == "raft-minute" {
			maxDuration, requiredExpectations = 65*time.Second, requiredExpectations[:2]
		}
		if e.Name == "raft-slow-elections" {
			maxDuration, requiredExpectations = 160*time.Second, requiredExpectations[:2]
		}
		// A scenario on the progress of a majority is about the time during its partition, and not after it.
		if slices.ContainsFunc(s.Expect, func(x Expectation) bool { return strings.HasPrefix(x.Text, "majority") }) {
			requiredExpectations = slices.DeleteFunc(requiredExpectations, func(x string) bool { return x == "recover" })
		}
		if end := p.Phases[len(p.Phases)-1].End; end > maxDuration {
			t.Errorf("%s takes %v", e.Name, end)
		}
		for _, required := range requiredExpectations {
			if !slices.ContainsFunc(s.Expect, func(x Expectation) bool {
				return strings.HasPrefix(strings.TrimPrefix(x.Text, "time_to_"), required)
			}) {
				t.Errorf("%s does not expect %q", e.Name, required)
			}
		}
		// Read the original file, because Load drops the comments of a scenario that extends another scenario.
		src, _ := Get(e.Name)
		if lines := strings.Count(string(src), "\n# ") + 1; lines < 3 {
			t.Errorf("%s explains itself in %d lines", e.Name, lines)
		}
	}
}

// TestEveryFaultKindHasABuiltInScenario checks that each fault kind is the only fault of some built-in scenario. The
// scenario may also have a process.restart, which exposes the nodes to that fault. The test also checks that a scenario
// whose name ends in -leader or -follower selects nodes with that role.
func TestEveryFaultKindHasABuiltInScenario(t *testing.T) {
	covered := map[string]bool{}
	for _, name := range builtinNames() {
		s, _, err := Load(name, nil)
		if err != nil || len(s.Timeline.Faults) == 0 ||
			slices.ContainsFunc(s.Timeline.Faults[1:], func(f Fault) bool { return f.Kind != "process.restart" }) {
			continue
		}
		f := s.Timeline.Faults[0]
		covered[f.Kind] = true
		for _, role := range []string{"leader", "follower"} {
			if strings.HasSuffix(name, "-"+role) &&
				!strings.Contains(f.On+f.From+f.To+f.Split+f.Params.String("isolate"), role) {
				t.Errorf("%s does not hit a %s", name, role)
			}
		}
	}
	for _, k := range plan.Kinds {
		if !covered[k.Name] {
			t.Errorf("no scenario shows %s alone", k.Name)
		}
	}
}

func TestBuiltInScenariosAreInFoldersAndHaveUniqueNames(t *testing.T) {
	named := slices.Collect(maps.Values(builtinPaths()))
	_ = fs.WalkDir(builtinFS, ".", func(file string, entry fs.DirEntry, _ error) error {
		if !entry.IsDir() && (path.Dir(file) == "builtin" || !slices.Contains(named, file)) {
			t.Errorf("%s is in no folder, or another file has its name", file)
		}
		return nil
	})
}
