package faults_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
	"brownout/internal/dev/needs"
	"brownout/internal/faultfs"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/uprobe"
)

// A stepTarget repeats the same file operations, so its files show exactly how far it got. Each start of its process
// uses a new directory.
type stepTarget struct{ idleTarget }

func (stepTarget) Command(n *cluster.Node) cluster.Command {
	return cluster.Command{Argv: []string{"/bin/brownout", "_steps", fmt.Sprint("/data/", n.Lives()+1)}}
}

// stepBytes is not a multiple of the page size, so the kernel splits each write.
const stepBytes = 9000

func stepTargetMain(dir string) int {
	err := os.Mkdir(dir, 0o700)
	log, _ := os.Create(dir + "/log")
	for i := 1; err == nil; i++ {
		_, err = log.Write(slices.Repeat([]byte{byte(i) | 1}, stepBytes))
		name := fmt.Sprint(dir, "/", i)
		err = errors.Join(err, os.WriteFile(name+".tmp", nil, 0o600), publishStep(name))
		fmt.Println("published step", i)
		time.Sleep(2 * time.Millisecond)
	}
	fmt.Fprintln(os.Stderr, err)
	return 1
}

//go:noinline
func publishStep(name string) error {
	var frame [64 << 10]byte // a large frame makes the first call grow the stack, so that it enters the function twice
	return os.Rename(string(append(append(frame[:0], name...), ".tmp"...)), name+".snap")
}

// countCompletedOps counts the file operations that have taken effect since the given start of the node's process. Each
// step has a write, a create and a rename.
func countCompletedOps(n *cluster.Node, start int) float64 {
	dir := filepath.Join(n.Dir(), "data", fmt.Sprint(start))
	log, err := os.Stat(dir + "/log")
	if err != nil {
		return 0
	}
	created, _ := filepath.Glob(dir + "/*.*")
	renamed, _ := filepath.Glob(dir + "/*.snap")
	return float64(log.Size())/stepBytes + float64(len(created)+len(renamed))
}

func startStepCluster(t *testing.T) (*cluster.Cluster, *cluster.Node) {
	t.Helper()
	c := startClusterWith(t, 1, nil, func(cfg *cluster.Config) { cfg.Target, cfg.WatchFiles = stepTarget{}, true })
	n := c.Nodes()[0]
	waitUntil(t, "the first step", func() bool { return countCompletedOps(n, 1) >= 3 })
	return c, n
}

// This test arms each trigger while the previous one still blocks the program, so that the program's position is known.
// It then compares the expected position with the files in the backing directory of slowfs.
func TestLiveFileTriggerBlocksExactlyTheMatchingCall(t *testing.T) {
	t.Parallel()
	_, n := startStepCluster(t)
	filters := []faultfs.Filter{
		{Name: "write", File: "log"}, {Name: "create", File: "*.tmp"}, {Name: "rename", File: "1/*.snap"},
	}
	release, begun := func(context.Context) int { return 0 }, 0
	for try := range 101 {
		kind, nth, after := try%3, try%5+1, try%2 == 1
		held := make(chan faultfs.Call, 1)
		next, err := n.HoldFileOp(t.Context(), faultfs.Trigger{Filter: filters[kind], Nth: nth, After: after},
			func(c faultfs.Call) { held <- c })
		if err != nil {
			t.Fatal(err)
		}
		release(t.Context())
		call := <-held
		time.Sleep(5 * time.Millisecond) // gives a program that is wrongly not blocked time to advance
		if release = next; try == 0 {
			begun = int(countCompletedOps(n, 1)) + 1
			continue
		}
		begun += (kind-begun%3+3)%3 + 1 + 3*(nth-1)
		want := begun - 1
		if after {
			want++
		}
		if got := countCompletedOps(n, 1); got != float64(want) {
			t.Fatalf("try %d, %s #%d of %s, after: %t: %v operations took effect, want %d",
				try, call.Name, nth, call.File, after, got, want)
		}
	}
}

// runTriggeredFaults is like [playFaults] for faults on n1, which it names f1, f2 and so on.
func runTriggeredFaults(t *testing.T, c *cluster.Cluster, fs ...plan.Fault) map[string]run.Event {
	t.Helper()
	for i := range fs {
		fs[i].ID = fmt.Sprint("f", i+1)
		fs[i].On = "n1"
	}
	return playFaults(t, c, fs)
}

// The faults kill the node one after another, each at an exact operation of the restarted process.
//
// This test is not parallel. The kernel inserts a uprobe into every process that runs this test binary, and fails if
// another test has stalled the memory of one of them.
func TestLiveNodeIsKilledAtTheRequestedCallAfterEachRestart(t *testing.T) {
	c, n := startStepCluster(t)
	needs.Supported(t, uprobe.Probe())
	const down = 300 * time.Millisecond
	kill := func(when plan.Trigger) plan.Fault {
		when.On, when.Within = "n1", time.Minute
		return plan.Fault{Kind: "process.kill", End: down, Params: plan.Params{"restart_ns": int64(down)}, When: &when}
	}
	events := runTriggeredFaults(t, c,
		kill(plan.Trigger{Log: `published step \d+`, Nth: 3}),
		kill(plan.Trigger{After: "f1", Op: "rename", File: "*.snap", Nth: 2, Hold: plan.HoldBefore}),
		kill(plan.Trigger{After: "f2", Function: "faults_test.publishStep", Nth: 4}),
		kill(plan.Trigger{Function: "publishSteps", Nth: 1}),
	)
	for _, id := range []string{"f1", "f2", "f3"} {
		if e := events[id+" fault.measured"]; !showsEffect("process.kill")(resultOf(e, nil)) {
			t.Errorf("%s is not verified: %s%s", id, e.Text, events[id+" trigger.expired"].Text)
		}
	}
	if second, third := countCompletedOps(n, 2), countCompletedOps(n, 3); second != 5 || third != 11 {
		t.Errorf("killed after %v and %v operations, want 5 and 11", second, third)
	}
	checkTriggerExpired(t, events, "f4", "faults_test.publishStep")
}

// A file trigger that never fires must list the observed calls that resemble the awaited call.
func TestLiveFaultTriggerThatNeverFiresListsSimilarFileOperations(t *testing.T) {
	t.Parallel()
	c, _ := startStepCluster(t)
	events := runTriggeredFaults(t, c, plan.Fault{
		Kind: "process.pause", End: time.Second,
		When: &plan.Trigger{On: "n1", Op: "rename", File: "*.snapshot", Nth: 1, Within: 2 * time.Second},
	})
	checkTriggerExpired(t, events, "f1", "rename of */*.tmp to")
}

// checkTriggerExpired checks that a fault was not injected, and that its trigger reports the similar event.
func checkTriggerExpired(t *testing.T, events map[string]run.Event, id, similar string) {
	t.Helper()
	why := events[id+" trigger.expired"].Text
	if _, fired := events[id+" fault.fired"]; fired || !strings.Contains(why, similar) {
		t.Errorf("%s: injected: %t, %q; want %s among the similar events", id, fired, why, similar)
	}
}

func TestLiveTriggeredDiskErrorFailsTheCallThatFiredTheTrigger(t *testing.T) {
	t.Parallel()
	c, n := startStepCluster(t)
	events := runTriggeredFaults(t, c, plan.Fault{
		Kind: "disk.error", End: 2 * time.Second,
		Params: plan.Params{"op": "create", "file": "*.tmp", "errno": "ENOSPC", "percent": 100.0},
		When:   &plan.Trigger{On: "n1", Op: "create", Nth: 1, Hold: plan.HoldBefore, Within: time.Minute},
	})
	file, _ := strings.CutPrefix(events["f1 trigger.fired"].Text, "before create of ")
	if log := n.LogTail(2); !strings.Contains(log, "open /data/"+file+": no space left") {
		t.Errorf("the trigger held the create of %s, and the program logged %q", file, log)
	}
	if e := events["f1 fault.measured"]; e.Bit != run.EffectVerified || !strings.Contains(e.Text, "failed with ENOSPC") {
		t.Errorf("verified: %s: %s", e.Bit, e.Text)
	}
}

func TestLiveDiskDamageFaultChangesOnlyTheSelectedFile(t *testing.T) {
	t.Parallel()
	c, n := startStepCluster(t)
	outside := filepath.Join(n.Dir(), "log")
	err := errors.Join(os.WriteFile(outside, []byte("intact"), 0o600), os.Symlink(outside, n.Data()+"/log"))
	if err != nil {
		t.Fatal(err)
	}
	events := runTriggeredFaults(t, c, plan.Fault{
		Kind: plan.DiskDamage, End: 100 * time.Millisecond,
		Params: plan.Params{"how": "flip", "file": "log", "files": int64(9), "bits": int64(1), "restart_ns": 100 * ms},
	})
	e := events["f1 fault.measured"]
	if !showsEffect(plan.DiskDamage)(resultOf(e, nil)) ||
		(e.Bit == run.EffectVerified && !strings.Contains(e.Text, "1 bit of 1/log flipped")) {
		t.Errorf("verified: %s: %s", e.Bit, e.Text)
	}
	log, _ := os.ReadFile(filepath.Join(n.Dir(), "data/1/log"))
	wrong := 0
	for at, b := range log {
		if b != byte(at/stepBytes+1)|1 {
			wrong++
		}
	}
	if target, _ := os.ReadFile(outside); wrong != 1 || string(target) != "intact" {
		t.Errorf("%d bytes of the log differ, want 1; the target of a link holds %q", wrong, target)
	}
}
