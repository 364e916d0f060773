package cluster

import (
	"os"
	"strconv"
	"strings"

	"brownout/internal/sys/cgroup"
)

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
