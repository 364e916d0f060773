package disk

import (
	"fmt"
	"strings"
	"testing"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

// If a disk fault did not affect a node, the message must say what to change.
func TestMessageForADiskFaultWithoutEffectSuggestsARemedy(t *testing.T) {
	before := nodeOpCounts{faultfs.Write: {N: 5}, faultfs.Fsync: {N: 5}, faultfs.Meta: {N: 1}}
	now := nodeOpCounts{faultfs.Write: {N: 9, NoSpace: 0}, faultfs.Fsync: {N: 7}, faultfs.Meta: {N: 2}}
	for _, tt := range []struct {
		kind string
		op   faultfs.Op
		want string
	}{
		{"disk.full", faultfs.Write, "segment_bytes"},
		{"disk.corrupt", faultfs.Read, "process.restart"},
		{"disk.error", faultfs.Rename, "op: write, fsync"},
		{"disk.hang", faultfs.Open, "op: write, fsync"},
		{"disk.error", faultfs.Fsync, "it performed 2 fsyncs"},
		{"disk.iops", faultfs.All, "counted none"},
	} {
		ops, hits := now.countSince(before, tt.kind, tt.op, false)
		if got := explainUnaffected(tt.kind, tt.op, ops, now.classesSince(before)); hits != 0 ||
			!strings.Contains(got, tt.want) {
			t.Errorf("%s of %s, %d hits: %s; want %q", tt.kind, tt.op, hits, got, tt.want)
		}
	}
}

func TestDiskFaultMustAffectTheNodesOwnOperations(t *testing.T) {
	type counts = faultfs.Own
	// wrote returns the samples of a fault on the operations op, with the writes that each node did during it.
	wrote := func(kind string, op faultfs.Op, writes ...counts) impactSamples {
		before := counts{N: 9, Held: 1, Bound: 2, Failed: 3, NoSpace: 4, Flipped: 5}
		s := impactSamples{Probe: verified, Kind: kind, Op: op}
		for i, w := range writes {
			s.Nodes = append(s.Nodes, impactNode{
				Node:   fmt.Sprint("n", i+1),
				Before: nodeOpCounts{faultfs.Write: before},
				Now:    nodeOpCounts{faultfs.Write: before.Plus(w)},
			})
		}
		return s
	}
	missed := func(why string) verdict { return noEffect(run.CauseNoAffectedCall, why) }
	hit := counts{N: 8, Held: 1, Bound: 2, Failed: 3, NoSpace: 4, Flipped: 5}
	spared := counts{N: 8}
	idle := counts{}
	onDevice := wrote("disk.delay", "write", spared)
	onDevice.Nodes[0].HasDevice = true
	refuted := wrote("disk.delay", "write", hit)
	refuted.Probe = innerVerdict{Answer: fault.Answer{Why: "refuted"}}

	checkFault(t, judgeImpact, nil, []row[impactSamples]{
		{
			"delay", wrote("disk.delay", "write", hit, hit),
			yes("verified; n1: 1 operations affected, n2: 1").
				with(values{"node_n": uint64(16), "node_hits": uint64(2), "down_ns": int64(7)}),
		},
		{"limit", wrote("disk.iops", "all", hit), yes("n1: 2 operations")},
		{"error", wrote("disk.error", "write", hit), yes("n1: 3 operations")},
		{"a full disk fails any class", wrote("disk.full", "open", hit), yes("n1: 4 operations")},
		{"corruption", wrote("disk.corrupt", "all", hit), yes("n1: 5 operations")},
		{"a device delays every operation", onDevice, yes("n1: 8 operations")},
		{"the probe refutes the fault", refuted, no("refuted").with(values{"node_hits": uint64(1)})},

		{
			"one node is spared", wrote("disk.delay", "write", hit, spared),
			missed("n2 was not affected: it performed 8"),
		},
		{"uncorrupted", wrote("disk.corrupt", "all", spared), missed("raise its percentage")},
		{"no fsync", wrote("disk.delay", "fsync", hit), missed("a setting that syncs")},
		{"another class", wrote("disk.delay", "read", hit), missed("(op: write)")},
		{"idle", wrote("disk.rate", "write", idle), missed("no such operation")},
		{"one node is idle", wrote("disk.delay", "write", hit, idle), yes("n1: 1 operations")},
		{"outside the limit", wrote("disk.rate", "write", spared), missed("counted none")},
	})
	below := wrote("disk.rate", "write", spared)
	below.Probe.Values = map[string]any{limitedIOKey: true}
	checkFault(t, judgeImpact, nil, []row[impactSamples]{{"below the limit", below, yes("")}})
	checkFault(t, judgeImpact, fault.Dose{"file": "*.wal", "op": "write"}, []row[impactSamples]{
		{"other files", wrote("disk.delay", "write", spared), missed("no write of a file like *.wal")},
	})
}
