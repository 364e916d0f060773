package dns

import (
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/fault/evidencetest"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/nameserver"
)

const ms = time.Millisecond

type values = map[string]any

// A row is a set of samples with the verdict that they must get.
type row struct {
	name    string
	samples samples
	want    verdict
}

type verdict evidencetest.Want

func yes(why string) verdict { return verdict{Verdict: evidencetest.Yes, Why: why} }
func no(why string) verdict  { return verdict{Verdict: evidencetest.No, Why: why} }

func noEffect(cause run.Cause, why string) verdict {
	return verdict{Verdict: evidencetest.No, Cause: cause, Why: why}
}

func unknown(cause run.Cause, why string) verdict {
	return verdict{Verdict: evidencetest.Unknown, Cause: cause, Why: why}
}

func tooShort(why string) verdict { return unknown(run.CauseTooShort, why) }

func (v verdict) with(reported values) verdict {
	v.Values = reported
	return v
}

func (v verdict) needing(d time.Duration) verdict { return v.with(values{"needs_for_ns": int64(d)}) }

func checkFault(t *testing.T, rows []row) {
	checkRows(t, func(s samples) (fault.Reading, fault.Answer, error) { return judgeFault(s, nil) }, rows)
}

// checkRows checks each row's verdict, and that a failing live test could print its samples.
func checkRows(t *testing.T, judge func(samples) (fault.Reading, fault.Answer, error), rows []row) {
	for _, tt := range rows {
		t.Run(tt.name, func(t *testing.T) {
			reading, answer, err := judge(tt.samples)
			evidencetest.Want(tt.want).Check(t, reading, answer, err)
			if _, err := json.Marshal(tt.samples); err != nil {
				t.Error(err)
			}
		})
	}
}

func times[T any](n int, value T) []T { return slices.Repeat([]T{value}, n) }

// A batch is a series of equal lookups.
type batch []lookup

// answered returns n lookups that got the current address, with the baseline latency plus added.
func answered(n int, added time.Duration) batch {
	current := []netip.Addr{netip.MustParseAddr("192.0.2.2")}
	return times(n, lookup{
		Name: "db", NameExists: true, WantIPs: current, Age: time.Minute, Latency: ms + added,
		Reply: &nameserver.Reply{Addrs: current},
	})
}

func (b batch) each(change func(*lookup)) batch {
	for i := range b {
		change(&b[i])
	}
	return b
}

func fresh(n int) batch { return answered(n, 0) }

func stale(n int) batch {
	return fresh(n).each(func(l *lookup) { l.Reply.Addrs = []netip.Addr{netip.MustParseAddr("192.0.2.1")} })
}

func failed(n int, code string) batch {
	return fresh(n).each(func(l *lookup) { l.Reply = &nameserver.Reply{Error: code} })
}

func unanswered(n int, age time.Duration) batch { return times(n, lookup{NameExists: true, Age: age}) }

func (b batch) otherFails(share float64) batch {
	return b.each(func(l *lookup) { l.OtherFailureProb = share })
}

func (b batch) otherDelays(d time.Duration) batch {
	return b.each(func(l *lookup) { l.OtherDelay = d })
}

func (b batch) otherKeepsStale() batch { return b.each(func(l *lookup) { l.KeptStale = true }) }

func (b batch) ofMissingName() batch {
	return b.each(func(l *lookup) {
		l.NameExists = false
		l.WantIPs = nil
	})
}

func samplesOf(kind string, rule nameserver.Rule, batches []batch) samples {
	rule.Match = nameserver.Match{Kind: kind, Pattern: "db"}
	return samples{
		Rule: rule, QueryInterval: 5 * ms,
		Nodes: []nodeSamples{{Node: "n1", BaselineLatency: ms, Lookups: slices.Concat(batches...)}},
	}
}

func underDelay(d time.Duration, batches ...batch) samples {
	return samplesOf(plan.DNSDelay, nameserver.Rule{Delay: d}, batches)
}

func underError(code string, share float64, batches ...batch) samples {
	return samplesOf(plan.DNSError, nameserver.Rule{Error: code, Share: share}, batches)
}

func underStale(batches ...batch) samples {
	return samplesOf(plan.DNSStale, nameserver.Rule{}, batches)
}

func TestDNSDelayIsVerifiedWithinItsTolerance(t *testing.T) {
	checkFault(t, []row{
		{
			"a busy host slows most lookups", underDelay(100*ms, answered(1, 100*ms), answered(2, 200*ms)),
			yes("DNS latency +200ms (requested +100ms)").with(values{"n": 3, "p50_ns": int64(200 * ms)}),
		},
		{"no effect", underDelay(100*ms, fresh(3)), no("n1: +0s")},
		{"15 % below", underDelay(100*ms, answered(3, 85*ms)), yes("")},
		{"over 15 % below", underDelay(100*ms, answered(3, 85*ms-1)), no("±15ms")},
		{"15 % above", underDelay(100*ms, answered(3, 115*ms)), yes("")},
		{"over 15 % above", underDelay(100*ms, answered(3, 115*ms+1)), no("±15ms")},
		{"no effect of a short delay", underDelay(3*ms, fresh(3)), no("less than half")},
		{"half of a short delay", underDelay(2*ms, answered(3, ms)), yes("")},
		{"under half of a short delay", underDelay(2*ms, answered(3, ms-1)), no("less than half")},
		{"3 ms below", underDelay(10*ms, answered(3, 7*ms)), yes("")},
		{"over 3 ms below", underDelay(10*ms, answered(3, 7*ms-1)), no("±3ms")},
		{"3 ms above", underDelay(10*ms, answered(3, 13*ms)), yes("")},
		{"over 3 ms above", underDelay(10*ms, answered(3, 13*ms+1)), no("±3ms")},
		{"only another fault's delay", underDelay(50*ms, answered(3, 50*ms).otherDelays(50*ms)), no("+0s")},
		{"two lookups", underDelay(10*ms, answered(2, 10*ms)), tooShort("only 2").needing(2 * time.Second)},
		{"stalled probe", underDelay(10*ms, unanswered(9, time.Minute)), tooShort("only 0")},
	})
}

func TestAnotherFaultsErrorsDoNotVerifyDNSErrors(t *testing.T) {
	failing := func(n int) samples {
		return underError("servfail", 0.2, failed(n, "servfail").otherFails(0.5), fresh(200-n).otherFails(0.5))
	}
	checkFault(t, []row{
		{"nearer to the other fault alone", failing(109), unknown(run.CauseOtherFault, "explains the 109")},
		{"nearer to both faults", failing(111), yes("")},
	})
}

func TestDNSErrorsHaveTheRequestedShare(t *testing.T) {
	rate := func(share float64, hits, n int) samples {
		return underError("servfail", share, failed(hits, "servfail"), fresh(n-hits))
	}
	checkFault(t, []row{
		{
			"as requested", rate(0.5, 200, 400),
			yes("servfail for 50%").
				with(values{"n": 400, "percent": 50.0, "expected_percent": 50.0, "sigma_percent": 2.5}),
		},
		{"no effect", rate(0.001, 0, 1000), no("0 of 1000")},
		{"another error", underError("servfail", 1, failed(3, "nxdomain")), no("0 of 3")},
		{"4 standard errors and 5 % below", rate(0.5, 150, 400), yes("")},
		{"further below", rate(0.5, 149, 400), no("149 of 400")},
		{"4 standard errors and 5 % above", rate(0.5, 250, 400), yes("")},
		{"further above", rate(0.5, 251, 400), no("251 of 400")},
		{"almost 5 % succeed", rate(1, 951, 1000), yes("")},
		{"over 5 % succeed", rate(1, 949, 1000), no("expected 100%")},

		{"enough for all queries", rate(1, 3, 3), yes("")},
		{"too few for all queries", rate(1, 2, 2), tooShort("only 2")},
		{"enough for a share", rate(0.5, 100, 200), yes("")},
		{"too few for a share", rate(0.5, 100, 199), tooShort("").needing(3 * time.Second)},
		{"enough for a small share", rate(0.02, 10, 500), yes("")},
		{"too few for a small share", rate(0.02, 10, 499), tooShort("")},
		{"too few for the smallest share", rate(0.001, 1, 999), tooShort("")},

		{"timed out", underError("timeout", 1, unanswered(3, 300*ms)), yes("")},
		{"not yet timed out", underError("timeout", 1, unanswered(3, 299*ms)), tooShort("only 0")},
		{"held by another fault", underError("timeout", 1, unanswered(3, 300*ms).otherDelays(ms)), tooShort("")},

		{"NXDOMAIN", underError("nxdomain", 1, failed(3, "nxdomain")), yes("")},
		{
			"NXDOMAIN for a missing name", underError("nxdomain", 1, failed(3, "nxdomain").ofMissingName()),
			noEffect(run.CauseNoAffectedCall, "db does not resolve"),
		},
		{"SERVFAIL for a missing name", underError("servfail", 1, failed(3, "servfail").ofMissingName()), yes("")},
		{
			"another fault fails half",
			underError("servfail", 0.5, slices.Concat(failed(300, "nxdomain"), fresh(100)).otherFails(0.5)),
			yes("").with(values{"expected_percent": 75.0}),
		},
		{
			"another fault fails all", underError("servfail", 1, failed(3, "servfail").otherFails(1)),
			unknown(run.CauseOtherFault, "another fault fails all queries"),
		},
	})
}

func TestStaleRecordsKeepTheirOldAddress(t *testing.T) {
	checkFault(t, []row{
		{"as requested", underStale(stale(3)), yes("db resolved to [192.0.2.1] instead of [192.0.2.2]")},
		{"no effect", underStale(fresh(3)), no("3 of 3 answers had the current address")},
		{"no address changed", underStale(), noEffect(run.CauseNoAffectedCall, "no matching name")},
		{"fresh before the first stale reply", underStale(fresh(9), stale(1)), yes("")},
		{"5 % fresh", underStale(stale(95), fresh(5)), yes("").with(values{"n": 100, "percent": 95.0})},
		{"over 5 % fresh", underStale(stale(94), fresh(5)), no("5 of 99")},
		{"two replies", underStale(stale(2), unanswered(9, time.Minute)), tooShort("only 2")},
		{"another fault's errors", underStale(failed(3, "servfail").otherFails(0.5)), tooShort("only 0")},
	})
}

func TestDNSFaultAffectsTheNodesQueriesAndNoOtherName(t *testing.T) {
	controls := func(batches ...batch) samples {
		s := underDelay(50*ms, answered(3, 50*ms))
		s.Nodes[0].Controls = slices.Concat(batches...)
		return s
	}
	queried := func(s samples, matched, affected int, names ...string) samples {
		s.OwnQueries = &ownQueries{Matched: matched, Affected: affected, Names: names}
		return s
	}
	missed := func(why string) verdict { return noEffect(run.CauseNoAffectedCall, why) }
	active := controls()
	checkFault(t, []row{
		{"nine slow controls", controls(answered(9, 50*ms)), no("does not match db is affected too")},
		{"eight slow controls", controls(answered(8, 50*ms)), yes("")},
		{"one fast control", controls(answered(9, 50*ms), fresh(1)), yes("")},

		{
			"one query affected", queried(active, 2, 1, "db"),
			yes("; it affected 1 of 2 queries of n1").with(values{"node_queries_n": 2, "node_affected_n": 1}),
		},
		{"none affected", queried(active, 1, 0, "db"), missed("none of 1 queries of n1 (for db)")},
		{"other names", queried(active, 0, 0, "a", "b"), missed("n1 did not look up db, only a, b")},
		{"no query", queried(active, 0, 0), missed("n1 made no DNS query")},
		{"the probe's verdict comes first", queried(underDelay(50*ms), 0, 0), tooShort("only 0")},
	})
}

func TestDNSIsHealedOnceLookupsAreAsUsual(t *testing.T) {
	checkRows(t, judgeHeal, []row{
		{
			"one reply within the delay", underDelay(50*ms, answered(7, 50*ms), answered(1, 49*ms-1)),
			yes("").with(values{"n": 1}),
		},
		{"no reply within the delay", underDelay(50*ms, answered(8, 49*ms)), no("8 of 8")},
		{"another fault's delay", underDelay(50*ms, answered(8, 50*ms).otherDelays(50*ms)), yes("")},

		{"no error", underError("servfail", 1, fresh(8).each(func(l *lookup) { l.Age = ms })), yes("8 DNS queries")},
		{"one error", underError("servfail", 1, fresh(7), failed(1, "servfail")), no("1 of 8")},
		{"another fault's error", underStale(fresh(7), failed(1, "servfail").otherFails(0.5)), yes("7 DNS")},
		{"a missing name", underError("servfail", 1, failed(8, "nxdomain").ofMissingName()), yes("")},
		{"still timing out", underError("timeout", 1, unanswered(8, 300*ms)), no("8 of 8")},
		{"pending", underError("timeout", 1, unanswered(8, 299*ms)), tooShort("only 0")},

		{"still stale", underStale(fresh(7), stale(1)), no("1 of 8")},
		{"kept stale by another fault", underStale(stale(8).otherKeepsStale()), yes("")},
		{"staleness excuses no error", underStale(failed(8, "servfail").otherKeepsStale()), no("8 of 8")},
	})
}

func TestBaselineLatencyExcludesHostNoise(t *testing.T) {
	for _, tt := range []struct {
		name    string
		lookups batch
		want    time.Duration
	}{
		{"the fastest lookup", slices.Concat(fresh(5), answered(1, -ms/2)), ms / 2},
		{"a busy host", answered(5, 9*ms), ms},
		{"another delay ended early", fresh(5).otherDelays(9 * ms), 0},
		{"no reply", unanswered(5, ms), 0},
	} {
		if got := baselineLatencyOf(tt.lookups); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
