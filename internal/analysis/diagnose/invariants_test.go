package diagnose

import (
	"math"
	"math/rand/v2"
	"testing"

	"brownout/internal/dev/tablecheck"
	"brownout/internal/run"
)

// diagnoseAndCheck returns the diagnosis of a run, after checking the invariants that every diagnosis must keep.
func (o *Observations) diagnoseAndCheck(t *testing.T, opt Options) run.Diagnosis {
	t.Helper()
	d := o.Diagnose(opt)
	checkInvariants(t, d)
	return d
}

// diagnoseAndCheck is like [Observations.diagnoseAndCheck] for an inspection.
func (in *Inspection) diagnoseAndCheck(t *testing.T) (run.Diagnosis, error) {
	t.Helper()
	d, err := in.Diagnose()
	if err == nil {
		checkInvariants(t, d)
	}
	return d, err
}

// roundingError is the relative error that the invariants allow.
const roundingError = 0.01

func checkInvariants(t *testing.T, d run.Diagnosis) {
	t.Helper()
	if err := tablecheck.Check(d); err != nil {
		t.Error(err)
	}
	for _, a := range d.Accounts {
		total := 0.0
		for _, p := range a.Parts {
			total += p.NS
		}
		if a.Latency > 0 && math.Abs(total-a.Latency) > roundingError*a.Latency {
			t.Errorf("the parts of the %s add up to %s of %s", a.Window, formatNS(total), formatNS(a.Latency))
		}
	}
	for _, slow := range d.Slow {
		if len(slow.Suspects) == 0 && slow.Answer != run.AnswerUnexplained {
			t.Errorf("a slowdown without a suspect has the answer %s", slow.Answer)
		}
	}
	for _, s := range d.Suspects {
		if s.Confidence <= 0 || s.Confidence > confidenceLikely || s.Remedy == "" {
			t.Errorf("%s has the confidence %g and the remedy %q", s.Describe(), s.Confidence, s.Remedy)
		}
	}
	if d.Graph != nil {
		checkCalleesAreChargedOnlyTheirOwnTime(t, d.Graph, d.Accounts[0])
	}
}

// checkCalleesAreChargedOnlyTheirOwnTime checks that a peer and the links to it have no more time in the account than
// the calls to that peer took.
func checkCalleesAreChargedOnlyTheirOwnTime(t *testing.T, g *run.CallGraph, a run.Account) {
	t.Helper()
	clientRate := 0.0
	inCalls := map[string]float64{} // by callee, in ns per second
	for _, e := range g.Edges {
		inCalls[e.To] += e.PerS * e.Latency
		if e.From == clientEnd {
			clientRate += e.PerS
		}
	}
	charged := map[string]float64{}
	for _, p := range a.Parts {
		if p.Peer != "" && p.Peer != clientEnd {
			charged[p.Peer] += p.NS
		} else {
			charged[p.Node] += p.NS
		}
	}
	for name, ns := range charged {
		// Without timed calls, as with replication, there is nothing to compare with.
		if limit := inCalls[name] / clientRate; limit > 0 && ns > (1+roundingError)*limit {
			t.Errorf("%s is charged %s, but its calls took only %s", name, formatNS(ns), formatNS(limit))
		}
	}
}

// randomTiers returns the flows of a server that calls a database, with random waits in both.
func randomTiers(r *rand.Rand) []requestFlow {
	some := func(waits ...string) (parts []run.RequestPart) {
		for _, wait := range waits {
			if r.IntN(2) == 0 {
				parts = append(parts, parsePart(6*r.Float64(), wait))
			}
		}
		return parts
	}
	db := nodeFlow("n1", "n2", r.Int64N(2e6), append(some("disk/sync", "blocked/timer"), parsePart(1, "cpu"))...)
	callMS := float64(db.networkNS) / 1e6
	for _, p := range db.parts {
		callMS += float64(p.NS) / 1e6
	}
	queues := some("unread peer peer=n2", "queued peer peer=n2", "queued peer/relayed peer=n2",
		"blocked/request peer peer=n2", "blocked/thread peer peer=n2", "queued cpu", "unattributed")
	return []requestFlow{clientFlow(append(queues, parsePart(callMS*r.Float64(), "peer peer=n2"))...), db}
}

func TestAccountAndBlameDivideTheSameTimeForRandomRequests(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	span := run.Span{End: 2e9}
	for range 300 {
		before := collectTraffic(requestSamplesOf(span, randomTiers(r)...), span)
		now := collectTraffic(requestSamplesOf(span, randomTiers(r)...), span)
		now.nodes["n1"].profile = nodeProfile{
			cpus: 1, gcCPUs: r.Float64() / 2, codecCPUs: r.Float64() / 2,
			parked: map[run.GoroutineWait]float64{run.WaitMutex: 4 * r.Float64(), run.WaitSleep: r.Float64()},
		}
		measured := sumRequests(now.nodes["n1"].served, anyRequest).meanLatency()
		analysis := analysisOf([]*clusterTraffic{before, nil}[r.IntN(2)], now)
		for _, total := range []float64{analysis.now.latency, analysis.now.account.latency} {
			if math.Abs(total-measured) > roundingError*measured {
				t.Fatalf("the sites have %s in all, but requests took %s", formatNS(total), formatNS(measured))
			}
		}
		checkCalleesAreChargedOnlyTheirOwnTime(t, analysis.callGraph(),
			run.Account{Parts: analysis.now.exportParts(measured)})
	}
}
