package diagnose

import (
	"testing"

	"brownout/internal/run"
)

func TestConfidenceInTracedDelayFallsWithTheUnattributedLatency(t *testing.T) {
	for ms, want := range map[float64]float64{
		5: confidenceDoubtful, 5.1: confidencePossible, 7.5: confidencePossible, 7.6: confidenceLikely,
	} {
		c := delayOfParts(run.InDisk, parsePart(ms, "disk"))
		assertEqual(t, formatNS(c.ns)+" of 10ms", tenMillisecondsAdded(c).confidenceIn(c), want)
	}
}

func TestConfidenceInTracedDelayIsLimitedIfItsCauseIsAmbiguous(t *testing.T) {
	for _, tt := range []struct {
		name        string
		state       run.State
		wait        string
		hasBaseline bool
		want        float64
	}{
		{"extra calls", inExtraCalls, "peer", true, confidenceLikely},
		{"extra calls without a baseline", inExtraCalls, "peer", false, confidencePossible},
		{"a queue behind calls", run.Queued, "unread peer peer=db", true, confidenceLikely},
		{"a queue behind calls without a baseline", run.Queued, "unread peer peer=db", false, confidencePossible},
		{"a disk without a baseline", run.InDisk, "disk", false, confidenceLikely},
		{"the run queue", run.Runnable, "runnable", true, confidencePossible},
		{"a mutex with an unknown holder", run.OnLocks, "blocked/request in=mutex", true, confidencePossible},
		{"a mutex with a known holder", run.OnLocks, "blocked/request cpu in=mutex", true, confidenceLikely},
		{"a lock that the kernel saw", run.OnLocks, "blocked/request in=futex", true, confidenceLikely},
		{"a goroutine's wait that is no lock", run.AsleepInProgram, "blocked in=channel", true, confidenceLikely},
	} {
		c := delayOfParts(tt.state, parsePart(10, tt.wait))
		r := tenMillisecondsAdded(c)
		if tt.hasBaseline {
			r.before = &callGraphWalk{}
		}
		assertEqual(t, tt.name, r.confidenceIn(c), tt.want)

		small := delayOfParts(tt.state, parsePart(2, tt.wait))
		r.delays = []siteDelay{delayAt(run.InGC, "n1", "", 8e6), small}
		assertEqual(t, tt.name+", as a small part", r.confidenceIn(small), confidenceDoubtful)
	}
}

func TestTracedSuspectsAreDoubtedOnlyIfNodeMetricsClearlyPointElsewhere(t *testing.T) {
	suspects := func() []run.Suspect {
		return []run.Suspect{{Confidence: confidenceLikely}, {Confidence: confidenceLikely}, {Confidence: confidenceDoubtful}}
	}
	doubted := []run.Suspect{
		{Confidence: confidencePossible, Evidence: []string{"the node metrics disagree, and point to disk on n1"}},
		{Confidence: confidencePossible},
		{Confidence: confidenceDoubtful},
	}
	for _, tt := range []struct {
		name  string
		waits []waitSpec
		want  []run.Suspect
	}{
		{"another cause explains 60 %", waitAt("n1", fsyncMeter, 6e6), doubted},
		{"another cause explains less", waitAt("n1", fsyncMeter, 5.9e6), suspects()},
		{"the same cause", waitAt("n1", lockMeter, 9e6), suspects()},
		{"possibly host noise", waitAt("", fsyncMeter, 9e6), suspects()},
		{"possibly a side effect", waitAt("n1", cacheCallMeter, 9e6), suspects()},
		{"no metric rose", nil, suspects()},
	} {
		f := findingSpec{before: 1e6, now: 11e6, waits: tt.waits, tracedState: run.OnLocks}.build()
		f.doubtIfMetricsDisagree(nil) // must not panic
		got := suspects()
		f.doubtIfMetricsDisagree(got)
		assertEqual(t, tt.name, got, tt.want)
	}
}

func TestRequestsDisagreeWithNodeMetricsOnlyIfTheyCouldHaveShownTheCause(t *testing.T) {
	for _, tt := range []struct {
		name                      string
		traced, metered           run.State
		hasStages, isInstrumented bool
		want                      bool
	}{
		{name: "another cause", traced: run.OnLocks, metered: run.InDisk, want: true},
		{name: "the same cause", traced: run.InDisk, metered: run.InDisk},
		{name: "no traced requests", metered: run.InDisk},
		{name: "a wait for an untraced peer", traced: run.OnDownstream, metered: run.InDisk},
		{name: "a stopped node", traced: run.OnLocks, metered: run.NotRunning},
		{name: "trace records", traced: run.OnLocks, metered: run.InDisk, hasStages: true},
		{name: "an instrumented target", traced: run.OnLocks, metered: run.InDisk, isInstrumented: true},
	} {
		f := findingSpec{before: 1e6, now: 11e6, tracedState: tt.traced}.build()
		f.targetIsInstrumented = tt.isInstrumented
		if tt.hasStages {
			f.now.stages = &stageTimes{}
		}
		assertEqual(t, tt.name, f.requestsDisagreeWith(stateWait{state: tt.metered, node: "n1"}), tt.want)
	}
}

func TestWaitForDownstreamIsUncertainIfItsNodeLosesPackets(t *testing.T) {
	for _, tt := range []struct {
		name  string
		state run.State
		links statsByLink
		want  float64
	}{
		{"no loss", run.OnDownstream, statsByLink{{"n1", "n2"}: {probesSent: 40}}, confidenceLikely},
		{"loss at the node", run.OnDownstream, statsByLink{{"n1", "n2"}: {probesLost: 1}}, confidencePossible},
		{"loss between other nodes", run.OnDownstream, statsByLink{{"n2", "n3"}: {probesLost: 1}}, confidenceLikely},
		{"a wait for the disk", run.InDisk, statsByLink{{"n1", "n2"}: {probesLost: 1}}, confidenceLikely},
	} {
		f := findingSpec{before: 1e6, now: 9e6}.build()
		f.now.links = tt.links
		s := f.buildSuspect(stateWait{state: tt.state, node: "n1", reportedNS: 8e6}, f.before, 8e6, false)
		assertEqual(t, tt.name, s.Confidence, tt.want)
	}
}
