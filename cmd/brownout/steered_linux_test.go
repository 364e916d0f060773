package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/cmd/brownout/internal/console"
	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

const ownTestGuide = "docs/automate/own-test.md"

// runSteered runs the guide's scenario with some files and overrides. It returns the result and the run's directory.
func runSteered(t *testing.T, files map[string]string, overrides ...string) (run.Result, string) {
	t.Helper()
	dir := t.TempDir()
	writeMatrixFile(t, filepath.Join(dir, "failover.yaml"), codeBlocks(t, ownTestGuide, "yaml")[0])
	for name, text := range files {
		writeMatrixFile(t, filepath.Join(dir, name), text)
	}

	args := []string{"run", "failover.yaml", "--no-stacks"}
	for _, override := range overrides {
		args = append(args, "--set", override)
	}
	res, _ := runForJSON[run.Result](t, dir, args...)
	return res, filepath.Join(dir, "runs", "latest")
}

func TestLiveSteeredRunHealsAndSavesAfterItsToolDies(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	const script = `echo "$BROWNOUT_CONTROL"; brownout fault add net.partition from=client to=n1 && kill -9 $$`
	res, dir := runSteered(t, map[string]string{"test.sh": script}, "target={nodes: 1}", "workload.command=sh test.sh")

	if res.Reason != run.CheckFailed || len(res.Faults) != 1 || res.Faults[0].End <= res.Faults[0].Start {
		t.Fatalf("got %s (%s) and the faults %+v, want a failed test and one healed fault", res.Reason, res.Why, res.Faults)
	}
	checkOutput(t, dir, "run --dry-run -o text "+run.TimelineFile, "net.partition")
	checkOutput(t, dir, "run --dry-run -o text .", "those that the load tool requests")

	log, err := os.ReadFile(filepath.Join(dir, run.LoadLogFile))
	if !strings.Contains(string(log), "/***") {
		t.Errorf("the control URL is not masked: %s (%v)", log, err)
	}
}

func TestLiveSteeredRunStopsItsToolAtTheTimeLimit(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	res, _ := runSteered(t, nil, "target={nodes: 1}", "workload.command=sleep 1000", "timeline.time_limit=200ms")
	if res.Verdict != run.Inconclusive || !strings.Contains(res.Why, "exceeded timeline.time_limit") {
		t.Errorf("got %s (%s), want an exceeded time limit", res.Verdict, res.Why)
	}
}

func TestExternalGuideToOwnTestsWorksInEachLanguage(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.Node, needs.Program("redis-server"), needs.Program("curl"),
		needs.File("/usr/lib/python3/dist-packages/redis"))

	for _, tt := range []struct {
		language, file string
		overrides      []string
	}{
		{"python", "failover.py", nil},
		{"js", "slow.mjs", []string{"workload.command=node slow.mjs", "target.nodes=1"}},
		{"sh", "cut.sh", []string{"workload.command=sh cut.sh", "target.nodes=1"}},
	} {
		t.Run(tt.language, func(t *testing.T) {
			t.Parallel()
			files := map[string]string{tt.file: codeBlocks(t, ownTestGuide, tt.language)[0]}
			res, _ := runSteered(t, files, tt.overrides...)

			// A busy host may make the run inconclusive.
			exit := res.Load.Tool.Exit
			hasPassed := exit != nil && exit.ExitCode == 0 && exit.Error == ""
			if !hasPassed || len(res.Faults) != 1 {
				t.Errorf("the test ended with %+v after %d faults: %s", exit, len(res.Faults), res.Why)
			}
		})
	}
}

func TestExternalOneCallVerifiesASteeredFaultOnItsOwnLinkOnly(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root, needs.Program("redis-server"))
	const script = `set -e
for fault in "net.delay from=client to=n2 add=1ms" "net.delay from=n1 to=client add=1100ms" \
	"net.rate from=client to=n1 limit=1Mbit/s" "cpu.quota on=n1 percent=50%" "disk.delay on=n1 add=10ms"; do
	id=$(brownout fault add $fault)
	redis-cli -h n1 set key value
	brownout fault rm "$id"
done`
	res, _ := runSteered(t, map[string]string{"test.sh": script}, "workload.command=sh test.sh",
		`target={kind: exec, nodes: 2, port: 6379, client: redis, leaders: many, `+
			`command: "redis-server --protected-mode no --dir {data} --appendonly yes --appendfsync always"}`)

	if len(res.Faults) != 5 {
		t.Fatalf("%d faults: %s", len(res.Faults), res.Why)
	}
	for i, f := range res.Faults {
		if isOnUnusedLink := i == 0; (f.Bit == run.EffectVerified) == isOnUnusedLink {
			t.Errorf("%s: verified: %s: %s", f.ID, f.Bit, f.Why)
		}
	}
	for _, p := range res.Periods {
		if p.Ops.Late > 0 {
			t.Errorf("%s has %d late replies, although the test waited for them", p.ID, p.Ops.Late)
		}
	}
}

func TestLiveUnknownFunctionEndsTheRunBeforeTheLoad(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	needs.Supported(t, cluster.ProbeCodeDelays(t.Context()))
	dir := t.TempDir()
	writeMatrixFile(t, filepath.Join(dir, "s.yaml"), `version: 1
name: s
target: {nodes: 1}
workload: {load: {rate: 1/s}}
timeline:
  baseline: 30s
  faults: [{at: 0s, for: 5s, code.delay: {on: n1, function: ApplyBach, add: 1ms}}]
`)

	_, stderr, code := runBrownoutIn(t, dir, "run", "s.yaml")
	if code != run.Inconclusive.ExitCode() || strings.Count(stderr, "s.yaml:7") != 1 || !strings.Contains(stderr, "ApplyBach") {
		t.Errorf("exit %d\n%s", code, stderr)
	}
}

func TestCommandsThatNeedAFixedTimelineRefuseASteeredScenario(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	const scenario = "version: 1\nname: s\nworkload: {command: sh}\ntimeline: {steered: true}\n"
	writeMatrixFile(t, filepath.Join(dir, "s.yaml"), scenario)
	writeMatrixFile(t, filepath.Join(dir, "sweep.yaml"), scenario+"vary: {target.nodes: [1, 3]}\n")

	for _, command := range []string{
		"hunt s.yaml", "crashtest s.yaml", "profile s.yaml", "whatif s.yaml", "sweep sweep.yaml",
		"compare s.yaml --b target.nodes=5",
	} {
		_, stderr, code := runBrownoutIn(t, dir, strings.Fields(command+" --dry-run")...)
		if code != console.ExitUsage || !strings.Contains(stderr, "timeline.steered") {
			t.Errorf("%s: exit %d\n%s", command, code, stderr)
		}
	}
}
