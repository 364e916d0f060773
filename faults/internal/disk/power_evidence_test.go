package disk

import (
	"testing"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
)

// powerCut returns the samples of a correct power loss on one node, after change has modified that node.
func powerCut(change func(*powerNode)) powerSamples {
	n := powerNode{Node: "n1", Canary: canaryResult{WritesFailed: true, SyncedBytes: 1000}, Ready: true}
	change(&n)
	return powerSamples{Kill: verified, InRealRun: true, Nodes: []powerNode{n}}
}

func unchanged(*powerNode)          {}
func loseSyncedByte(n *powerNode)   { n.Canary.SyncedLostBytes = 1 }
func keepUnsyncedByte(n *powerNode) { n.Canary.UnsyncedKeptBytes = 1 }

func TestPowerLossKeepsExactlyTheFsyncedData(t *testing.T) {
	killRefuted := func(s powerSamples, reported values) powerSamples {
		s.Kill = innerVerdict{Answer: fault.Answer{Why: "wrong downtime"}, Values: reported}
		return s
	}
	late := values{"only_restart_late": true}
	notOnlyLate := values{"only_restart_late": nil}
	onExt4 := powerCut(keepUnsyncedByte)
	onExt4.Nodes[0].OwnDisk = true
	lossy := powerCut(func(n *powerNode) {
		n.Loss = storeLoss{
			Own: 7, Default: 4, WrittenBack: 9, MaxAge: 5,
			Unsynced: []string{"a", "b", "c", "d"}, StrictOnly: []string{"e", "f", "g"}, Zeroed: []string{"a"},
		}
	})

	checkFault(t, judgePowerLoss, nil, []row[powerSamples]{
		{
			"as requested", powerCut(unchanged),
			yes("1000 fsynced bytes and 0 unsynced bytes; the nodes lost changes to 0 files or names; verified").
				with(values{"down_ns": int64(7), "synced_bytes": int64(1000), "strict_only": nil, "percent": nil}),
		},
		{
			"the node lost data", lossy,
			yes("(unsynced data of n1:a, n1:b, n1:c and 1 more); 9 unsynced bytes survived").with(values{
				"node_lost_n": 7, "default_lost_n": 4, "strict_only_n": 3, "strict_only": "n1:e, n1:f, n1:g",
				"unsynced_files": "n1:a, n1:b, n1:c and 1 more", "written_back_bytes": uint64(9), "lost_age_ns": int64(5),
			}),
		},
		{"no effect", powerCut(func(n *powerNode) { n.Canary.WritesFailed = false }), no("never stopped")},
		{"fsynced data lost", powerCut(loseSyncedByte), no("n1: 1 fsynced bytes were lost").with(notOnlyLate)},
		{"unsynced data kept", powerCut(keepUnsyncedByte), no("n1: 1 unsynced bytes survived")},
		{"ext4 wrote unsynced data back", onExt4, yes("and 1 unsynced bytes; verified")},

		{"late restart", killRefuted(powerCut(unchanged), late), no("wrong downtime").with(late)},
		{"late restart and lost data", killRefuted(powerCut(loseSyncedByte), late), no("").with(notOnlyLate)},
		{
			"the kill's cause", killRefuted(powerCut(unchanged), run.CauseOtherFault.Mark(nil)),
			noEffect(run.CauseOtherFault, "wrong downtime"),
		},
	})
	checkFault(t, judgePowerLoss, fault.Dose{"tail": "zeros"}, []row[powerSamples]{
		{"zeros in the node's file", lossy, yes("zeros at the end of n1:a").with(values{"zeroed_n": 1})},
		{"zeros in the canary", powerCut(unchanged), yes("zeros at the end of a canary file only")},
		{"no zeros", powerCut(func(n *powerNode) { n.Canary.TailMismatch = "no zeros" }), no("n1: no zeros")},
	})
}

func TestTornWriteKeepsExactlyTheRequestedPrefix(t *testing.T) {
	tornAt := func(kept int64, partial ...string) powerSamples {
		s := powerCut(func(n *powerNode) {
			n.Canary.Torn = kept < 32768
			n.Canary.KeptPrefixBytes = kept
			n.Canary.UnsyncedKeptBytes = 32768
			n.Loss = storeLoss{Own: len(partial), Partial: partial}
		})
		s.Torn = true
		s.TearOffset = 8192
		return s
	}
	withoutLoad := tornAt(8192)
	withoutLoad.InRealRun = false
	checkFault(t, judgePowerLoss, nil, []row[powerSamples]{
		{
			"as requested", tornAt(8192, "wal"),
			yes("25% of the last write; a part of a write survived in n1:wal").
				with(values{"percent": 25.0, "asked_percent": 25.0, "partial_n": 1}),
		},
		{"no effect", tornAt(32768, "wal"), no("the last write was not torn")},
		{"a sector less", tornAt(7680, "wal"), no("7680 bytes of the last write survived (requested 8192)")},
		{"a sector more", tornAt(8704, "wal"), no("8704 bytes")},
		{"idle node", tornAt(8192), no("n1 was not affected")},
		{"idle node without a load", withoutLoad, yes("no node kept a part of a write")},
	})
}

func TestPowerLossIsHealedOnceTheNodesCanWrite(t *testing.T) {
	checkRows(t, judgePowerHeal, []row[powerSamples]{
		{"healed", powerCut(unchanged), yes("the nodes are ready")},
		{"fsynced data lost", powerCut(loseSyncedByte), no("1 fsynced bytes were lost")},
		{"still down", powerCut(func(n *powerNode) { n.Ready = false }), no("n1 is not ready")},
		{"writes still fail", powerCut(func(n *powerNode) { n.WriteError = "EIO" }), no("after the restart: EIO")},
	})
}
