package incidents

import (
	"fmt"
	"os"
	"strings"

	"brownout/internal/sys/proc"
)

// nodeProcesses returns the main process of each node, which is the oldest descendant of runPID that has the node's
// name in its environment. It skips processes that exit during the search.
func nodeProcesses(runPID int) map[string]int {
	pids := map[string]int{}
	startTimes := map[string]uint64{}
	for queue := []int{runPID}; len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		node := nodeOf(pid)
		if node == "" {
			children, _ := proc.Children(pid)
			queue = append(queue, children...)
			continue
		}
		started, err := proc.StartTime(pid)
		if err == nil && (pids[node] == 0 || started < startTimes[node]) {
			pids[node] = pid
			startTimes[node] = started
		}
	}
	return pids
}

// nodeOf returns the name of the node in a process's environment, or "" if there is none.
func nodeOf(pid int) string {
	environment, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	for variable := range strings.SplitSeq(string(environment), "\x00") {
		if node, ok := strings.CutPrefix(variable, "BROWNOUT_NAME="); ok {
			return node
		}
	}
	return ""
}
