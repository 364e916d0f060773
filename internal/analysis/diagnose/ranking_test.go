package diagnose

import (
	"slices"
	"testing"

	"brownout/internal/run"
)

func TestMainDelaysAreMergedByCauseAndNeedALargeShare(t *testing.T) {
	at := func(state run.State, node, peer string, ms float64) siteDelay {
		return siteDelay{delaySite: delaySite{state, node, peer}, ns: ms * 1e6}
	}
	type delays = []siteDelay
	link := at(run.OnLink, "web", "db", 4)
	call := at(run.OnDownstream, "web", "db", 3)
	disk := at(run.InDisk, "db", "", 5)
	for _, tt := range []struct {
		name      string
		all, want delays
	}{
		{"both ends of a link", delays{link, at(run.OnLink, "db", "web", 3)}, delays{at(run.OnLink, "web", "db", 7)}},
		{"links of two nodes", delays{link, at(run.OnLink, "n2", "db", 3)}, delays{link, at(run.OnLink, "n2", "db", 3)}},
		{"a link before a call over it", delays{link, call}, delays{link, call}},
		{
			"a call before its link",
			delays{at(run.OnDownstream, "web", "db", 5), link},
			delays{at(run.OnDownstream, "web", "db", 5), link},
		},
		{"more and slower calls", delays{call, at(inExtraCalls, "web", "db", 2)}, delays{at(run.OnDownstream, "web", "db", 5)}},
		{
			"calls to two peers",
			delays{call, at(run.OnDownstream, "web", "cache", 3)},
			delays{call, at(run.OnDownstream, "web", "cache", 3)},
		},
		{"CPU time of a quarter", delays{disk, at(run.OnCPU, "web", "", 2.5)}, delays{disk, at(run.OnCPU, "web", "", 2.5)}},
		{
			"a second cause behind a small first one",
			delays{at(run.InDisk, "n1", "", 2.4), at(run.OnLocks, "n1", "", 2.2)},
			nil,
		},
	} {
		assertEqual(t, tt.name, tenMillisecondsAdded(tt.all...).mainDelays(), tt.want)
	}
}

func TestAddingDelaysSumsEachOfTheirTimes(t *testing.T) {
	scaled := func(k float64, waits ...measuredWait) siteDelay {
		return siteDelay{ns: 5 * k, baselineNS: 4 * k, spentNS: 3 * k, baselineSpentNS: 2 * k, inferredNS: k, waits: waits}
	}
	sum := scaled(1, measuredWait{ns: 5})
	sum.add(scaled(2, measuredWait{ns: 10}))
	assertEqual(t, "sum", sum, scaled(3, measuredWait{ns: 5}, measuredWait{ns: 10}))
}

func TestLinksOfANodeAreMergedIfSimilarOrBothSlower(t *testing.T) {
	link := func(peer string, ns float64) siteDelay {
		return siteDelay{delaySite: delaySite{run.OnLink, "n1", peer}, ns: ns}
	}
	merged := func(ns float64, peers ...string) siteDelay {
		c := link("", ns)
		c.mergedPeers = peers
		return c
	}
	type delays = []siteDelay
	disk := siteDelay{delaySite: delaySite{run.InDisk, "n1", ""}, ns: 10}
	otherDisk := disk
	otherDisk.ns = 9
	for _, tt := range []struct {
		name      string
		slower    []string
		all, want delays // want is nil if nothing is merged
	}{
		{"two fifths", nil, delays{link("a", 10), link("b", 4)}, delays{merged(14, "a", "b")}},
		{"less", nil, delays{link("a", 10), link("b", 3.9)}, nil},
		{
			"a third link is compared with the mean", nil,
			delays{link("a", 10), link("b", 10), link("c", 4)},
			delays{merged(24, "a", "b", "c")},
		},
		{"both are slower", []string{"a", "b"}, delays{link("a", 10), link("b", 1)}, delays{merged(11, "a", "b")}},
		{"only the first is slower", []string{"a"}, delays{link("a", 10), link("b", 1)}, nil},
		{"only the second is slower", []string{"b"}, delays{link("a", 10), link("b", 1)}, nil},
		{
			"a slower link joins merged ones",
			[]string{"c"},
			delays{link("a", 10), link("b", 10), link("c", 1)},
			delays{merged(21, "a", "b", "c")},
		},
		{"the clients' link is first", []string{clientEnd, "a"}, delays{link(clientEnd, 10), link("a", 1)}, nil},
		{"the clients' link is second", []string{clientEnd, "a"}, delays{link("a", 10), link(clientEnd, 1)}, nil},
		{"a disk and a link", nil, delays{disk, link("a", 9)}, nil},
		{"no links", nil, delays{disk, otherDisk}, nil},
	} {
		slower := map[string]bool{}
		for _, peer := range tt.slower {
			slower[peer] = true
		}
		if tt.want == nil {
			tt.want = tt.all
		}
		r := &requestAnalysis{now: &callGraphWalk{loads: map[string]server{"n1": {slowerLinks: slower}}}}
		assertEqual(t, tt.name, r.mergeSimilarLinks(tt.all), tt.want)
	}
}

func TestLockMovesOnlyInFrontOfItsOwnHolder(t *testing.T) {
	at := func(state run.State, node, wait string, ns float64) siteDelay {
		return siteDelay{delaySite: delaySite{state, node, ""}, ns: ns, waits: []measuredWait{{RequestWait: parseWait(wait)}}}
	}
	type delays = []siteDelay
	disk := at(run.InDisk, "n1", "disk", 9)
	cpu := at(run.OnCPU, "n1", "cpu", 8)
	lock := at(run.OnLocks, "n1", "blocked/request cpu", 4)
	assertEqual(t, "half of the holder's time", withLockBeforeItsHolder(delays{disk, cpu, lock}), delays{disk, lock, cpu})
	for name, unchanged := range map[string]delays{
		"less than half":    {cpu, at(run.OnLocks, "n1", "blocked/request cpu", 3.9)},
		"another node":      {cpu, at(run.OnLocks, "n2", "blocked/request cpu", 4)},
		"a queue":           {cpu, at(run.Queued, "n1", "unread cpu", 4)},
		"an unknown holder": {at(run.AsleepInProgram, "n1", "blocked/timer", 8), at(run.OnLocks, "n1", "blocked/timer", 4)},
		"a holder in I/O":   {disk, at(run.OnLocks, "n1", "blocked/request disk", 8)},
	} {
		assertEqual(t, name, withLockBeforeItsHolder(slices.Clone(unchanged)), unchanged)
	}
}

func TestUnattributedShareIgnoresUnexplainedAndFallenDelays(t *testing.T) {
	fallen := siteDelay{delaySite: delaySite{state: run.OnCPU}, baselineNS: 1e6}
	r := tenMillisecondsAdded(delayAt(run.InDisk, "n1", "", 6e6), delayAt(run.Unexplained, "n1", "", 3e6), fallen)
	assertEqual(t, "share", r.unattributedShare(), 0.4)
}
