package main

import "slices"

// operatedScenario also lets a hunt transfer the leadership and change the members.
const operatedScenario = "operated.yaml"

// realBugs are open bugs of hashicorp/raft 1.8.0, named after their issues. The service avoids or fixes each of them,
// unless it is switched on. So allFixed is the twin of each, and no planted bug gets the credit for one of these.
var realBugs = []bug{
	{
		name:        "raft-612",
		library:     hashicorp,
		area:        "replication",
		description: "a pipeline blocks for ever after a rejected append",
		harm:        "rejected-append",
		isReal:      true,
	},
	{
		name:        "raft-695",
		library:     hashicorp,
		area:        "log matching",
		description: "a heartbeat raises the term while the old leader stores its entries",
		harm:        "held-leader",
		isReal:      true,
	},
	{
		name:        "raft-696",
		library:     hashicorp,
		area:        "transfers",
		description: "after failed transfers, a node refuses all writes whenever it leads",
		harm:        "failed-transfers",
		isReal:      true,
		edits: []edit{{
			"raft.go", "leadershipTransfer", "repl.triggerDeferErrorCh <- err",
			"if $BUG { $0 } else { select { case $0: ; case <-stopCh: doneCh <- nil; return } }",
		}},
	},
	{
		name:        "raft-697",
		library:     hashicorp,
		area:        "snapshots",
		description: "a deposed leader keeps its own entries after it has installed a snapshot",
		harm:        "burst",
		isReal:      true,
		edits: []edit{
			{"raft.go", "installSnapshot", "// Create a new snapshot", ignoreOldSnapshot + "\n$0"},
			{"raft.go", "installSnapshot", "r.setLastSnapshot(req.LastLogIndex, req.LastLogTerm)", "$0\n" + dropStaleLog},
			{"api.go", "NewRaft", "// Scan through the log", dropStaleLog + "\nlastLog.Index, _ = r.getLastLog()\n$0"},
		},
	},
}

// ignoreOldSnapshot keeps a delayed snapshot from replacing a newer one, whose log may have been discarded.
const ignoreOldSnapshot = `if !$BUG && req.LastLogIndex <= r.getLastApplied() {
	resp.Success = true
	return
}`

// dropStaleLog discards a log that begins before the latest snapshot, unless it has that snapshot's last entry.
const dropStaleLog = `{
	snapshotIndex, snapshotTerm := r.getLastSnapshot()
	firstIndex, _ := r.logs.FirstIndex()
	var entry Log
	matchesSnapshot := r.logs.GetLog(snapshotIndex, &entry) == nil && entry.Term == snapshotTerm
	if !$BUG && firstIndex > 0 && firstIndex <= snapshotIndex && !matchesSnapshot && r.removeOldLogs() == nil {
		r.setLastLog(snapshotIndex, snapshotTerm)
	}
}`

// allFixed is the service on hashicorp/raft without any known bug. Its name switches nothing on.
var allFixed = bug{name: "raft-fixed", library: hashicorp, isReal: true}

// allBugs returns the planted and the real bugs.
func allBugs() []bug { return slices.Concat(bugs, realBugs) }
