package cluster

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"brownout/internal/sys/proc"
)

// leftoverWithin bounds the wait for killed processes. One that is blocked on a hung disk
// cannot exit before the disk is healed.
const leftoverWithin = 3 * time.Second

// killLeftovers kills the processes that outlived the target's first one, and waits until
// init has reaped them. Until then they hold ports, locks and shared memory that the next
// start needs.
//
// The cgroup cannot tell: it stops listing a process when the exit begins. But the
// processes of a target whose first one is gone all descend from children of init.
func (n *Node) killLeftovers() {
	_ = n.box.group.Kill()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for late := time.After(leftoverWithin); ; {
		if pids, err := proc.Children(n.InitPid()); err != nil || !slices.ContainsFunc(pids, n.leftover) {
			return
		}
		select {
		case <-tick.C:
		case <-late:
			return
		case <-n.box.c.going:
			return
		}
	}
}

// leftover reports whether a child of init is in the node's cgroup or is exiting. Cgroup v1
// names no group for an exiting process, which has no command line any more.
func (n *Node) leftover(pid int) bool {
	groups, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if bytes.Contains(groups, []byte("/"+n.box.group.Name()+"\n")) {
		return true
	}
	args, _ := proc.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return len(args) == 0
}
