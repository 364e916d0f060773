package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"brownout/internal/dev/needs"
)

// An engineBug is a switch of the engine, with the faults of a run that exposes it.
type engineBug struct {
	name   string
	faults []string
	mix    string // the load's mix, if the run needs another than the default
}

// tearAppend tears a change in the middle of a segment. The load's values fill two sectors, so a part survives.
const tearAppend = "{when: {on: n1, op: write, file: 000004.log, nth: 10, hold: after}, disk.torn: {on: n1}}"

// engineBugs has bugs of each class in Pillai et al., "All File Systems Are Not Created Equal" (OSDI 2014). They come
// from that paper's classes and from public bug reports, not from what a crashtest looks for.
var engineBugs = []engineBug{
	// Atomicity across system calls.
	{
		// A crash between creating a segment and writing its header prevents the next start, as in ZOOKEEPER-2332.
		name:   "empty-segment-is-fatal",
		faults: []string{"{when: {on: n1, op: write, file: 000004.log, hold: after}, disk.torn: {on: n1}}"},
	},
	{
		// Recovery truncates the last segment and writes it again. A second crash in between loses the segment.
		name: "recovers-in-place",
		faults: []string{
			"{when: {on: n1, op: write, file: 000004.log, nth: 50}, power.loss: {on: n1}}",
			"{when: {on: n1, after: f1, op: write, file: '000004.log*', hold: after}, disk.torn: {on: n1}}",
		},
	},

	// Atomicity within a write.
	{
		// Recovery takes a partial last record for corruption, as in etcd issue 6379.
		name:   "torn-tail-is-fatal",
		faults: []string{tearAppend},
	},
	{
		// Recovery appends after a partial record, so the next recovery stops before the new ones, as in cqlite issue
		// 1390.
		name: "keeps-torn-tail",
		faults: []string{
			tearAppend,
			"{when: {on: n1, after: f1, op: write, file: 000004.log, nth: 50}, power.loss: {on: n1}}",
		},
	},
	{
		// Recovery serves a value that ends in zeros, as in LevelDB issue 251. A write to the key can replace that
		// value before a client reads it, so the run has several crashes, and mostly reads.
		name: "ignores-checksums",
		mix:  "{get: 80%, put: 20%}",
		faults: []string{
			"{when: {on: n1, op: write, file: 000002.log, nth: 10, hold: after}, disk.torn: {on: n1, tail: zeros}}",
			"{when: {on: n1, op: write, file: 000004.log, nth: 10, hold: after}, disk.torn: {on: n1, tail: zeros}}",
			"{when: {on: n1, op: write, file: 000006.log, nth: 10, hold: after}, disk.torn: {on: n1, tail: zeros}}",
			"{when: {on: n1, op: write, file: 000008.log, nth: 10, hold: after}, disk.torn: {on: n1, tail: zeros}}",
		},
	},
	{
		// Compaction overwrites many blocks of a live table, as PostgreSQL does its pages without full_page_writes.
		// The first compaction overwrites table 0, or in the correct engine writes table 3.
		name: "compacts-in-place",
		faults: []string{
			"{when: {on: n1, op: write, file: '00000[03].tbl', nth: 2, hold: after}, disk.torn: {on: n1}}",
		},
	},

	// Ordering.
	{
		// The new manifest's name reaches the disk before its contents, as in LevelDB issue 74.
		name:   "renames-without-fsync",
		faults: []string{"{when: {on: n1, op: write, file: 000004.log, nth: 10}, power.loss: {on: n1}}"},
	},
	{
		// The removal of old segments reaches the disk before the manifest's rename, as in LevelDB issue 195.
		// The harmless delay marks the removal, so that the crash follows the right fsync.
		name: "unlinks-overtake-rename",
		faults: []string{
			"{when: {on: n1, op: unlink, file: 000002.log}, for: 1s, net.delay: {from: client, to: n1, add: 1ms}}",
			"{when: {on: n1, after: f1, op: fsync, file: wal, hold: after}, power.loss: {on: n1, names: synced}}",
		},
	},

	// Durability.
	{
		// A new segment's directory is not synced, as in etcd issue 6368 and LevelDB issue 196.
		name:   "segment-name-not-synced",
		faults: []string{"{when: {on: n1, op: write, file: 000005.log, nth: 50}, power.loss: {on: n1, names: synced}}"},
	},
	{
		// The table that a compaction writes is not synced, as in SurrealKV issue 390.
		name:   "compaction-not-synced",
		faults: []string{"{when: {on: n1, op: write, file: 000006.log, nth: 10}, power.loss: {on: n1}}"},
	},
}

// exitFail is brownout's exit code for a store that did not recover.
const exitFail = 1

// engineResult is the outcome of one command of brownout on the engine.
type engineResult struct {
	code    int
	printed []byte
	outDir  string
}

// foundFailure reports whether brownout blamed the store: it lost data, crashed or did not recover.
func (r engineResult) foundFailure() bool { return r.code == exitViolation || r.code == exitFail }

// runOnEngine runs a command of brownout on the engine with a bug, which is "none" for the correct engine.
func runOnEngine(t *testing.T, command, bug string, args ...string) engineResult {
	bin := builtBinariesDir(t)
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("testdata")); err != nil {
		t.Fatal(err)
	}
	if err := os.Link(filepath.Join(bin, "brokenstore"), filepath.Join(dir, "brokenstore")); err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(t.ArtifactDir(), "out")
	args = slices.Concat([]string{command, "engine.yaml", "--out", out, "--set", "target.env.BUG=" + bug}, args)
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "brownout"), args...)
	cmd.Dir = dir
	printed, _ := cmd.CombinedOutput() // the exit code is the result
	return engineResult{cmd.ProcessState.ExitCode(), printed, out}
}

func skipUnlessAllBugs(t *testing.T) {
	needs.Host(t, needs.Root)
	if os.Getenv("BROWNOUT_BUGS") == "" {
		t.Skip("takes minutes: set BROWNOUT_BUGS=1")
	}
}

// run injects the bug's faults into the engine with a switch, which is the bug's own or "none".
func (b engineBug) run(t *testing.T, enabled string) engineResult {
	timeline := fmt.Sprintf("timeline={baseline: 500ms, recovery: 2s, faults: [%s]}",
		strings.Join(b.faults, ", "))
	args := []string{"--seed", "1", "--set", timeline, "--set", "workload.value=1100B"}
	if b.mix != "" {
		args = append(args, "--set", "workload.mix="+b.mix)
	}
	r := runOnEngine(t, "run", enabled, args...)
	var result struct{ Verdict, Why string }
	data, err := os.ReadFile(filepath.Join(r.outDir, "result.json"))
	if err != nil || json.Unmarshal(data, &result) != nil {
		t.Fatalf("no result: %v\n%s", err, r.printed)
	}
	t.Logf("%s: %s", result.Verdict, result.Why)
	return r
}

// This test shows, without a search, that each bug is real and that the correct engine survives the same faults.
func TestLiveEachEngineBugFailsAtItsCrashPoint(t *testing.T) {
	skipUnlessAllBugs(t)
	for _, bug := range engineBugs {
		t.Run(bug.name+"/broken", func(t *testing.T) {
			r := bug.run(t, bug.name)
			if !r.foundFailure() {
				t.Errorf("exit %d, want a failure:\n%s", r.code, r.printed)
			}
			output, err := os.ReadFile(filepath.Join(r.outDir, "nodes/n1/stdout.log"))
			if !bytes.Contains(output, fmt.Appendf(nil, tookEffectFormat, bug.name)) {
				t.Errorf("the switch never took effect (%v)", err)
			}
		})
		t.Run(bug.name+"/correct", func(t *testing.T) {
			if r := bug.run(t, "none"); r.code != exitPass {
				t.Errorf("exit %d, want a pass:\n%s", r.code, r.printed)
			}
		})
	}
}

// The searches run one at a time, because a crashtest uses all CPUs and has a time limit.
func TestLiveCrashtestFindsEachEngineBugAndNoOther(t *testing.T) {
	skipUnlessAllBugs(t)
	for _, bug := range append(slices.Clone(engineBugs), engineBug{name: "none"}) {
		for seed := 1; seed <= 5; seed++ {
			t.Run(fmt.Sprintf("%s/seed%d", bug.name, seed), func(t *testing.T) {
				r := runOnEngine(t, "crashtest", bug.name, "--strict-names", "--for", "60s", "--seed", fmt.Sprint(seed))
				_, err := os.Stat(filepath.Join(r.outDir, "found-1.yaml"))
				switch {
				case bug.name == "none" && r.code != exitPass:
					t.Errorf("exit %d, want no finding:\n%s", r.code, r.printed)
				case bug.name != "none" && (!r.foundFailure() || err != nil):
					t.Errorf("exit %d, want a finding:\n%s", r.code, r.printed)
				}
			})
		}
	}
}
