package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestRowAccountsOnlyForItsPossibleEffects(t *testing.T) {
	for _, tt := range []struct {
		name          string
		cause, effect *row
		want          float64
	}{
		{"a dead node loses packets", newRow(run.Exited, "n1", 1), newRow(run.OnLink, "n1", 1), reachOfQueue},
		{"a dead follower does not slow the leader", newRow(run.Exited, "n2", 1), newRow(run.OnLocks, "n1", 1), 0},
		{
			"a restarted node sleeps until its replicas are back",
			newRow(run.Exited, "n1", 1), newRow(run.AsleepInProgram, "n1", 1, tracedAs("blocked")), unlimitedReach,
		},
		{
			"commits wait for the acknowledgement of a dead replica",
			newRow(run.Exited, "n3", 1), newRow(run.OnDownstream, "n1", 1, tracedAs("peer/relayed")), unlimitedReach,
		},
		{
			"a stopped node has slow fsyncs",
			newRow(run.NotRunning, "n1", 1), newRow(run.InDisk, "n1", 1), reachOfSameTime,
		},
		{"but no slow link", newRow(run.NotRunning, "n1", 1), newRow(run.OnLink, "n1", 1), 0},
		{"a slow disk does not stop a node", newRow(run.InDisk, "n1", 1), newRow(run.InGC, "n1", 1), 0},
		{
			"a GC pause lengthens lock waits",
			newRow(run.InGC, "n1", 1), newRow(run.OnLocks, "n1", 1), reachOfSideEffect,
		},
		{
			"reclaim slows all disks",
			newRow(run.OnMemory, "n2", 1, loadingHost), newRow(run.InDisk, "n1", 1, onAllNodes), unlimitedReach,
		},
		{
			"and, less so, only that of another node",
			newRow(run.OnMemory, "n2", 1, loadingHost), newRow(run.InDisk, "n1", 1), reachOfQueue,
		},
		{"a flood holds no lock", newRow(run.OnLink, "n1", 1, loadingHost), newRow(run.OnLocks, "n1", 1), 0},
		{"a guess", newRow(run.InDisk, "n1", 1), newRow(run.OnLocks, "n1", 1, asIndirect), reachOfQueue},
		{
			"an ordinary wait explains nothing",
			newRow(run.InDisk, "n1", 1, asOrdinary), newRow(run.OnLocks, "n1", 1, asIndirect), 0,
		},
		{
			"nor does another guess",
			newRow(run.InDisk, "n1", 1, asIndirect), newRow(run.OnLocks, "n1", 1, asIndirect), 0,
		},
		{
			"nor the clients' link",
			newRow(run.OnLink, "n1", 1, towards(clientEnd)), newRow(run.OnLocks, "n1", 1, asIndirect), 0,
		},
		{"nor CPU time", newRow(run.OnCPU, "n1", 1), newRow(run.OnLocks, "n1", 1, asIndirect), 0},
		{
			"a caller's disk does not delay its callee",
			newRow(run.InDisk, "n1", 1), newRow(run.OnLocks, "n2", 1, asIndirect, tracedAs("queued")), 0,
		},
		{
			"the disk of an untraced peer",
			newRow(run.InDisk, "n2", 1, withMeter), newRow(run.OnDownstream, "n1", 1, towards("n2"), tracedAs("peer")), unlimitedReach,
		},
		{
			"the link to that peer",
			newRow(run.OnLink, "n1", 1, withMeter), newRow(run.OnDownstream, "n1", 1, towards("n2"), tracedAs("peer")), unlimitedReach,
		},
		{
			"another link",
			newRow(run.OnLink, "n3", 1, withMeter), newRow(run.OnDownstream, "n1", 1, towards("n2"), tracedAs("peer")), 0,
		},
		{
			"the caller's own disk",
			newRow(run.InDisk, "n1", 1, withMeter), newRow(run.OnDownstream, "n1", 1, towards("n2"), tracedAs("peer")), 0,
		},
		{
			"work under a lock",
			newRow(run.OnLocks, "n1", 1, tracedAs("blocked cpu")), newRow(run.OnCPU, "n1", 1, tracedAs("cpu")), reachOfSameTime,
		},
		{
			"a queue behind the disk",
			newRow(run.InDisk, "n1", 1), newRow(run.Queued, "n1", 1, tracedAs("unread disk")), reachOfSideEffect,
		},
		{
			"a queue behind other work",
			newRow(run.InDisk, "n1", 1), newRow(run.Queued, "n1", 1, tracedAs("unread cpu")), 0,
		},
		{
			"a lock held over a slow link",
			newRow(run.OnLink, "n1", 1), newRow(run.OnLocks, "n1", 1, tracedAs("blocked peer peer=n2")), reachOfQueue,
		},
		{
			"a lock held during a slow call",
			newRow(run.InDisk, "n2", 1), newRow(run.OnLocks, "n1", 1, tracedAs("blocked peer peer=n2")), reachOfSideEffect,
		},
		{
			"a codec takes CPU time from others",
			newRow(run.InCodec, "n1", 1), newRow(run.OnCPU, "n2", 1), reachOfSideEffect,
		},
		{
			"calls over a lossy link",
			newRow(run.OnLink, "n1", 1, func(r *row) { r.tailNS = r.ownNS }), newRow(run.OnDownstream, "n1", 1), unlimitedReach,
		},
		{"locks after a restart", newRow(run.Exited, "n1", 1), newRow(run.OnLocks, "n1", 1, tracedAs("blocked")), unlimitedReach},
		{"a timed sleep beside a restart", newRow(run.Exited, "n1", 1), newRow(run.AsleepInProgram, "n1", 1, withMeter), 0},
		{
			"a wait that the replica has too", newRow(run.Runnable, "n1", 1, withMeter, onAllNodes),
			newRow(run.OnDownstream, "n1", 1, towards("n2"), tracedAs("peer/relayed")), unlimitedReach,
		},
		{"a busy lock", newRow(run.OnLocks, "n1", 1), newRow(run.OnCPU, "n1", 1), reachOfSameTime},
		{"a disk does not compute", newRow(run.InDisk, "n1", 1), newRow(run.OnCPU, "n1", 1), 0},
	} {
		assertEqual(t, tt.name, tt.cause.reach(tt.effect), tt.want)
	}
}

func TestEffectIsAbsorbedOnlyWithinTheReachOfItsCauses(t *testing.T) {
	for ms, want := range map[float64]string{32: "disk 27, network 9", 33: "disk 3, network 1, locks 33"} {
		rows := []*row{newRow(run.InDisk, "n1", 3), newRow(run.OnLink, "n1", 1), newRow(run.OnLocks, "n1", ms, asIndirect)}
		assertEqual(t, "rows", formatRows(absorbEffects(rows, rows)), want)
	}
}
