package cluster

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
)

const oomPollInterval = 200 * time.Millisecond

// An oomWatcher detects the OOM kills in a node's cgroup, including kills of child processes that the node survives.
type oomWatcher struct {
	startOnce      sync.Once
	hasRaisedScore atomic.Bool // see [Node.raiseOOMScore]

	mu sync.Mutex // held until the OOM event is emitted, so that it precedes the exit event
	// last is the latest sample of the cgroup's OOM counters, and previous is the sample before that. Both are kept
	// because the kernel counts a hit of the memory limit before it counts the resulting kill, so the two may appear in
	// consecutive samples.
	previous, last cgroup.OOM
	// allowedProbeKills is the number of OOM kills to ignore because they hit brownout's own probe process; see
	// [Node.AllowProbeKill].
	allowedProbeKills uint64
}

// observe records a reading of the cgroup's OOM counters and reports whether it shows a new kill.
func (w *oomWatcher) observe(now cgroup.OOM) (d run.OOMData, killed bool) {
	kills := now.Kills - w.last.Kills
	killed = kills > w.allowedProbeKills
	w.allowedProbeKills -= min(kills, w.allowedProbeKills)
	if now.AtLimit > w.previous.AtLimit {
		// A fault may have changed the memory limit between the two readings, so report the lower limit.
		for _, limit := range []int64{w.last.Limit, now.Limit} {
			if limit > 0 && (d.Limit == 0 || limit < d.Limit) {
				d.Limit = limit
			}
		}
	}
	w.previous = w.last
	w.last = now
	return d, killed
}

// AllowProbeKill declares that a probe runs in the node's cgroup, and that the OOM killer will choose it first. Until
// end is called, one OOM kill is attributed to the probe and is not reported.
func (n *Node) AllowProbeKill() (end func()) {
	allow := func(kills uint64) {
		n.checkOOM()
		n.sandbox.oom.mu.Lock()
		defer n.sandbox.oom.mu.Unlock()
		n.sandbox.oom.allowedProbeKills = kills
	}
	allow(1)
	return func() { allow(0) }
}

// watchOOM polls for OOM kills until the sandbox has exited.
func (n *Node) watchOOM() {
	tick := beat.New(oomPollInterval, 0)
	defer tick.Stop()
	files := proc.NewReader()
	defer files.Close()
	for {
		select {
		case <-n.sandbox.initExited:
			return
		case <-tick.C:
			n.checkOOMWithReader(files)
		}
	}
}

// checkOOM emits an event if the kernel has killed a process of the running node since the last check.
func (n *Node) checkOOM() { n.checkOOMWithReader(nil) }

// checkOOMWithReader is like checkOOM, but reads the cgroup's counters with the given [proc.Reader], which may be nil.
func (n *Node) checkOOMWithReader(files *proc.Reader) {
	b := &n.sandbox
	b.oom.mu.Lock()
	defer b.oom.mu.Unlock()
	now, err := b.cgroup.OOM(files)
	if err != nil { // there is no memory controller, or the cgroup is being removed
		return
	}
	d, killed := b.oom.observe(now)
	b.mu.Lock()
	expected := b.target == nil || b.target.exitExpected
	b.mu.Unlock()
	if !killed || expected || b.cluster.isGoingDown() {
		return
	}
	text := "a process was OOM-killed: the host or an outer cgroup ran out of memory"
	if d.Limit > 0 {
		text = fmt.Sprintf("a process was OOM-killed at the node's memory limit of %.5g MiB", float64(d.Limit)/(1<<20))
	} else if outer := cgroup.AncestorMemoryLimits(); outer != nil {
		d.OuterLimit = outer[0].String()
	}
	n.emit(run.Event{Type: run.NodeOOM, Text: text, Data: run.Pack(d)})
}

// The nodes share the memory limit of brownout's job with the supervisor, which is often the largest process. If the
// OOM killer chose the supervisor, the run would end without a result that names the limit.

const (
	// oomScoreSurcharge makes the OOM killer add half of the limit to the size of a process.
	oomScoreSurcharge = 500
	maxOOMScore       = 1000
)

// raiseOOMScore makes the node's future processes the OOM killer's first choice, if the job has a memory limit.
func (n *Node) raiseOOMScore() {
	if cgroup.AncestorMemoryLimits() != nil {
		setOOMScore(n.InitPid(), min(ownOOMScore()+oomScoreSurcharge, maxOOMScore))
		n.sandbox.oom.hasRaisedScore.Store(true)
	}
}

// ResetOOMScore gives the node's processes the caller's OOM score for the rest of the run. A memory fault calls it
// first, so that its own processes in the node's cgroup are killed before the node's.
func (n *Node) ResetOOMScore() {
	if !n.sandbox.oom.hasRaisedScore.Swap(false) {
		return
	}

	pids, _ := n.Pids() // a node that is down has none
	for _, pid := range append(pids, n.InitPid()) {
		setOOMScore(pid, ownOOMScore())
	}
}

func ownOOMScore() int {
	text, _ := os.ReadFile("/proc/self/oom_score_adj")
	score, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return score
}

func setOOMScore(pid, score int) {
	_ = os.WriteFile("/proc/"+strconv.Itoa(pid)+"/oom_score_adj", []byte(strconv.Itoa(score)), 0) // it may have exited
}
