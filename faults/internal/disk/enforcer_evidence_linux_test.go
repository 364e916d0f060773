package disk

import (
	"fmt"
	"testing"

	"brownout/faults/internal/fault"
	"brownout/internal/faultfs"
	"brownout/internal/run"
)

type tally = faultfs.FaultTally

// nodesWith returns the evidence of one node for each tally.
func nodesWith(tallies ...tally) (nodes []nodeEvidence) {
	for i, t := range tallies {
		n := nodeEvidence{Node: fmt.Sprint("n", i+1)}
		n.addTally(faultfs.Selection{ID: 1}, tally{Calls: 1000}) // the next reading replaces it
		n.addTally(faultfs.Selection{ID: 1}, t)
		nodes = append(nodes, n)
	}
	return nodes
}

func checkEnforced(t *testing.T, kind string, d fault.Dose, rows []row[[]nodeEvidence]) {
	rules, err := rulesOfFault(kind, 1, d)
	if err != nil {
		t.Fatal(err)
	}
	checkRows(t, func(nodes []nodeEvidence) (fault.Reading, fault.Answer, error) {
		return judgeRules(newRuleEvidence(kind, rules, nodes), d)
	}, rows)
}

func unmet(why string) verdict { return noEffect(run.CauseNoAffectedCall, why) }

func TestOneDelayedCallVerifiesADelay(t *testing.T) {
	once := tally{Calls: 1, Delayed: 1, Timed: 1, Delays: times(1, 50*ms)}
	wrongRules, queued, missed := nodesWith(once), nodesWith(once), nodesWith(tally{})
	wrongRules[0].HasWrongRules = true
	queued[0].Queue.add(1, 1)
	queued[0].Queue.add(1, 3)
	missed[0].Misses = []faultfs.Miss{{Name: "write", File: "a"}, {Name: "fsync", File: "b"}}

	checkEnforced(t, "disk.delay", fault.Dose{"add_ns": int64(50 * ms)}, []row[[]nodeEvidence]{
		{"one fsync", nodesWith(once), yes("fsync +50ms (requested +50ms)").with(values{"n": 1, "p50_ns": int64(50 * ms)})},
		{"still held", nodesWith(tally{Calls: 1, Delayed: 1}), yes("+50ms (read back)")},
		{"half", nodesWith(tally{Calls: 1, Delayed: 1, Timed: 1, Delays: times(1, 25*ms)}), no("25ms, not 50ms")},
		{"one call was spared", nodesWith(tally{Calls: 9, Delayed: 8}), no("8 of 9 fsyncs affected")},
		{"an idle node", nodesWith(once, tally{}), yes("").with(values{run.UnaffectedKey: "n2"})},
		{"only idle nodes", nodesWith(tally{}), unmet("performed no fsync")},
		{"a node lacks it", append(nodesWith(once), nodeEvidence{Node: "n2"}), no("n2: its disk never had")},
		{"other rules", wrongRules, no("other rules")},
		{"a queue", queued, yes("+150ms with 100ms of lock wait").with(values{"p99_ns": int64(200 * ms)})},
	})
	partial := fault.Dose{"add_ns": int64(50 * ms), "percent": 20.0, "file": "*.wal"}
	checkEnforced(t, "disk.delay", partial, []row[[]nodeEvidence]{
		{"a share", nodesWith(tally{Calls: 1000, Delayed: 200}), yes("200 of 1000 fsyncs delayed (requested 20%)")},
		{"half the share", nodesWith(tally{Calls: 1000, Delayed: 100}), no("expected 20%")},
		{"twice the share", nodesWith(tally{Calls: 1000, Delayed: 400}), no("expected 20%")},
		{"spared by chance", nodesWith(tally{Calls: 3}), unmet("affected none of them")},
		{"wrong pattern", missed, unmet("like *.wal; the node's calls were fsync of b, write of a")},
	})
}

func TestHangsAndFailuresAreVerifiedByTheirOutcomes(t *testing.T) {
	checkEnforced(t, "disk.hang", nil, []row[[]nodeEvidence]{
		{"blocked", nodesWith(tally{Calls: 1, Hung: 1}), yes("1 of 1 fsync blocked")},
		{
			"two of three nodes",
			nodesWith(tally{Calls: 1, Hung: 1, HungFor: 90 * ms}, tally{Calls: 1, Hung: 1, HungFor: 70 * ms}, tally{}),
			yes("").with(values{"on_ns": int64(70 * ms)}),
		},
		{"returned", nodesWith(tally{Calls: 2, Hung: 2, Returned: 1}), no("1 fsync returned")},
	})
	checkEnforced(t, "disk.error", fault.Dose{"errno": "EIO", "percent": 50.0}, []row[[]nodeEvidence]{
		{"errors", nodesWith(tally{Returned: 200, Failed: 100}), yes("failed with EIO").with(values{"percent": 50.0})},
		{"half", nodesWith(tally{Returned: 200, Failed: 50}), no("expected 50%")},
		{"beside another fault", nodesWith(tally{Returned: 200, Failed: 200}), yes("")},
	})
	checkEnforced(t, "disk.corrupt", fault.Dose{"percent": 100.0}, []row[[]nodeEvidence]{
		{"flipped", nodesWith(tally{Completed: 2, Flipped: 2}), yes("2 of 2 reads")},
		{"nothing read", nodesWith(tally{}), unmet("read nothing")},
	})
	checkEnforced(t, "disk.full", nil, []row[[]nodeEvidence]{
		{"full", nodesWith(tally{Returned: 200, Failed: 1}), yes("ENOSPC")},
		{"preallocated", nodesWith(tally{Returned: 200}), unmet("allocated before")},
	})
}

func TestDiskLimitIsValidWhetherOrNotItIsReached(t *testing.T) {
	passing := func(calls, throttled int) []nodeEvidence {
		return nodesWith(tally{Elapsed: sec, Calls: calls, Returned: calls, Throttled: throttled})
	}
	checkEnforced(t, "disk.iops", fault.Dose{"limit": 100}, []row[[]nodeEvidence]{
		{"the most", passing(119, 100), yes("rate 119 ops/s").with(values{"ops_per_s": 119.0})},
		{"too many", passing(120, 100), no("above the limit")},
		{"reached", passing(50, 2), yes("").with(values{run.LimitReachedKey: true})},
		{"reached on light use", passing(50, 2), yes("").with(values{run.LimitUsageKey: "n1 used 50 ops/s of 100 ops/s"})},
		{"not reached", passing(50, 1), yes("").with(values{run.LimitUsageKey: "n1 used 50 ops/s of 100 ops/s"})},
		{"idle", passing(0, 0), unmet("no fsync")},
	})
	checkEnforced(t, "disk.rate", fault.Dose{"limit_bytes_per_s": 1024, "op": "all"}, []row[[]nodeEvidence]{
		{"bytes", nodesWith(tally{Elapsed: sec, Transfers: 1, Bytes: 2048}), no("2KiB/s, above")},
		{"no transfer", nodesWith(tally{Calls: 5}), unmet("counted none")},
	})
}

func TestDiskFaultHasAStandardErrorIfItIsPartialOrFailsCalls(t *testing.T) {
	all := tally{Calls: 100, Delayed: 100, Hung: 100}
	half := tally{Calls: 100, Delayed: 50}
	failed := tally{Returned: 100, Failed: 100, Completed: 100, Flipped: 100}

	for _, tt := range []struct {
		kind  string
		dose  fault.Dose
		tally tally
		want  any
	}{
		{"disk.delay", fault.Dose{"add_ns": int64(ms), "percent": 50.0}, half, 5.0},
		{"disk.delay", fault.Dose{"add_ns": int64(ms), "percent": 100.0}, all, nil},
		{"disk.hang", nil, all, nil},
		{"disk.full", nil, failed, nil},
		{"disk.error", fault.Dose{"errno": "EIO", "percent": 100.0}, failed, 0.0},
		{"disk.corrupt", fault.Dose{"percent": 100.0}, failed, 0.0},
	} {
		checkEnforced(t, tt.kind, tt.dose, []row[[]nodeEvidence]{
			{tt.kind, nodesWith(tt.tally), yes("").with(values{"sigma_percent": tt.want})},
		})
	}
}
