package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"brownout/internal/dev/needs"
)

const scenarioTemplate = `version: 1
name: brokenstore
target:
  kind: exec
  nodes: 1
  port: 7000
  command: ./brokenstore serve {ip}:7000 {data} %s
  client: ./brokenstore client
  guarantees: {durability: always, revisions: consecutive, watch: always, lease: always, stream: always, queue: always}
workload: {kind: %s}
timeline:
  baseline: 3s
  faults: [{at: 0s, %s}]
  recovery: 5s
`

// busyHostReasons are the reasons for which a busy host makes a run inconclusive. None of them indicates a defect of
// the store, and a violation takes precedence over each.
var busyHostReasons = []string{
	"host_busy", "testbed_starved", "nodes_stood_still",
	"fault_not_fired", "fault_not_seen", "fault_not_measured", "fault_not_healed",
}

// binDir holds the programs that the tests run.
var binDir string

func TestMain(m *testing.M) {
	var err error
	if binDir, err = os.MkdirTemp("", "brokenstore"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(binDir)
	m.Run()
}

var buildBinariesOnce = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-ldflags=-w", "-o", binDir, ".", "brownout/cmd/brownout").CombinedOutput()
})

// builtBinariesDir builds brokenstore and brownout once, and returns the directory that holds them.
func builtBinariesDir(t *testing.T) string {
	if out, err := buildBinariesOnce(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return binDir
}

// clusterSlots is a semaphore that limits how many clusters all tests run at once. A run mostly waits, so more clusters
// fit on a host than t.Parallel would start.
var clusterSlots = make(chan struct{}, 4)

// This test runs a sample of the store's variants. With BROWNOUT_BUGS set, it runs all of them with three seeds.
func TestBrokenStoresAreCaughtAndCorrectStoresPass(t *testing.T) {
	needs.Host(t, needs.Root)
	all := os.Getenv("BROWNOUT_BUGS") != ""
	t.Parallel()
	bin := builtBinariesDir(t)
	var runs sync.WaitGroup
	defer runs.Wait()
	for workload, list := range storeVariants {
		for _, v := range list {
			for seed := 1; seed <= 3; seed++ {
				if !all && (!v.runByDefault || seed > 1) {
					continue
				}
				name := fmt.Sprintf("%s/%s/%s/seed%d", workload, v.verdict, cmp.Or(v.switches, "plain"), seed)
				runs.Go(func() {
					clusterSlots <- struct{}{}
					defer func() { <-clusterSlots }()
					t.Run(name, func(t *testing.T) { v.run(t, bin, workload, seed) })
				})
			}
		}
	}
}

func (v storeVariant) run(t *testing.T, bin, workload string, seed int) {
	if workload == "watch" {
		v.switches += " revisions"
	}
	dir := t.TempDir()
	if err := os.Link(filepath.Join(bin, "brokenstore"), filepath.Join(dir, "brokenstore")); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "scenario.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, scenarioTemplate, v.switches, workload, v.fault), 0o644); err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(t.ArtifactDir(), "run")
	args := []string{"run", file, "--seed", fmt.Sprint(seed), "--out", out}
	for _, set := range v.overrides {
		args = append(args, "--set", set)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "brownout"), args...)
	cmd.Dir = dir // brownout links each run from runs/ in its working directory
	printed, exit := cmd.CombinedOutput()
	read := func(name string) []byte {
		data, err := os.ReadFile(filepath.Join(out, name))
		if err != nil {
			t.Fatalf("%v; brownout ended with %v:\n%s", err, exit, printed)
		}
		return data
	}
	var result struct{ Verdict, Reason, Why string }
	if err := json.Unmarshal(read("result.json"), &result); err != nil {
		t.Fatal(err)
	}
	t.Logf("%s: %s", result.Verdict, result.Why)
	switch {
	case v.verdict == "pass" && slices.Contains(busyHostReasons, result.Reason):
	case result.Verdict != v.verdict || !regexp.MustCompile(v.reason).MatchString(result.Why):
		t.Errorf("want %s with a reason that matches %q:\n%s", v.verdict, v.reason, printed)
	}
	output := read("nodes/n1/stdout.log")
	for name := range strings.FieldsSeq(v.switches) {
		if !bytes.Contains(output, fmt.Appendf(nil, tookEffectFormat, name)) {
			t.Errorf("the load never made the switch %s take effect", name)
		}
	}
}
