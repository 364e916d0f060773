package main

import (
	"bytes"
	"cmp"
	"fmt"
	"log"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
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

// binDir holds the programs that the tests run.
var binDir string

func TestMain(m *testing.M) {
	needs.DefaultTier()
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
var clusterSlots = make(chan struct{}, 3)

// allVariants returns the test cases of all workloads and clients.
func allVariants() []storeVariant {
	all := slices.Concat(objectStoreVariants(), replicaVariants())
	for _, workload := range slices.Sorted(maps.Keys(storeVariants)) {
		for _, v := range storeVariants[workload] {
			v.group, v.workload = workload, workload
			all = append(all, v)
		}
	}
	return all
}

// This test runs a sample of the variants whose verdicts hold at any speed. With BROWNOUT_BUGS set, it runs all
// variants with three seeds, which needs a quiet host.
func TestLiveBrokenStoresAreCaughtAndCorrectStoresPass(t *testing.T) {
	needs.Host(t, needs.Root)
	t.Parallel()
	variants, seeds := allVariants(), 3
	if os.Getenv("BROWNOUT_BUGS") == "" {
		variants = slices.DeleteFunc(variants, func(v storeVariant) bool { return !v.runByDefault })
		seeds = 1
	}

	var runs sync.WaitGroup
	defer runs.Wait()
	for _, v := range variants {
		for seed := 1; seed <= seeds; seed++ {
			runs.Go(func() {
				clusterSlots <- struct{}{}
				defer func() { <-clusterSlots }()
				t.Run(fmt.Sprintf("%s/seed%d", v.name(), seed), func(t *testing.T) { v.run(t, seed) })
			})
		}
	}
}

func (v storeVariant) name() string {
	return fmt.Sprintf("%s/%s/%s", v.group, v.verdict, cmp.Or(v.switches, "plain"))
}

func (v storeVariant) checkVerdict(t *testing.T, result run.Result) {
	t.Helper()
	if result.Verdict != v.verdict || !regexp.MustCompile(v.reason).MatchString(result.Why) {
		t.Errorf("%s: %s\nwant %s with a reason that matches %q", result.Verdict, result.Why, v.verdict, v.reason)
	}
}

// run runs the variant on a cluster. It checks the verdict, and that the variant's switches took effect.
func (v storeVariant) run(t *testing.T, seed int) (runDir string) {
	if v.workload == "watch" {
		v.switches += " revisions"
	}
	bin, dir := builtBinariesDir(t), t.TempDir()
	failOnError(t, os.Link(filepath.Join(bin, "brokenstore"), filepath.Join(dir, "brokenstore")))
	scenario := fmt.Appendf(nil, scenarioTemplate, v.switches, v.workload, v.fault)
	failOnError(t, os.WriteFile(filepath.Join(dir, "scenario.yaml"), scenario, 0o644))

	runDir = filepath.Join(t.ArtifactDir(), "run")
	args := []string{"run", "scenario.yaml", "--seed", fmt.Sprint(seed), "--out", runDir, "--no-stacks"}
	for _, set := range v.overrides {
		args = append(args, "--set", set)
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "brownout"), args...)
	cmd.Dir = dir
	printed, exit := cmd.CombinedOutput()
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("brownout ended with %v:\n%s", exit, printed)
		}
	})

	var result run.Result
	failOnError(t, run.ReadJSON(os.DirFS(runDir), run.ResultFile, &result))
	t.Logf("%s: %s", result.Verdict, result.Why)
	v.checkVerdict(t, result)

	output, err := os.ReadFile(filepath.Join(runDir, "nodes/n1/stdout.log"))
	failOnError(t, err)
	for name := range strings.FieldsSeq(v.switches) {
		if !bytes.Contains(output, fmt.Appendf(nil, tookEffectFormat, name)) {
			t.Errorf("the load never made the switch %s take effect", name)
		}
	}
	return runDir
}

func failOnError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
