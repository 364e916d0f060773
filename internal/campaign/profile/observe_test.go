package profile

import (
	"cmp"
	"encoding/json"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"brownout/internal/analysis/metric"
	"brownout/internal/campaign/shard"
	"brownout/internal/campaign/sweep"
	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

const ms = time.Millisecond

// The times of the only fault in a [recordedTrial].
const (
	faultStart = 2 * time.Second
	faultEnd   = faultStart + testHold
	loadEnd    = faultEnd + 2*time.Second
)

// A recordedTrial describes a run with one trial, under a load of 200 requests a second with a timeout of 1 s.
type recordedTrial struct {
	role, limit string
	timeout     time.Duration // 0 for 1 s
	interval    time.Duration // the time between two requests; 0 for the default load
	// latency returns the latency of the request that is due at a time after the fault's start, and healthyLatency if
	// the fault does not affect it.
	latency func(sinceStart time.Duration) time.Duration
	// waitsForClients makes the latency a wait for a client, so that a request does not time out.
	waitsForClients bool
	serviceTime     time.Duration // the part of such a latency that is not a wait; 0 for healthyLatency
	poolBound       run.ClientLimit
	healedAfter     time.Duration // 0 for the whole hold
	failoverAfter   time.Duration // 0 for none
	// movesAfter is when the clients turn from the faulty node to another one, or 0 if they never do.
	movesAfter   time.Duration
	steal        float64
	isUnverified bool
	isUnreached  bool // whether the node stayed below its quota

	earlierBaselines []Baseline
}

const healthyLatency = 2 * ms

// slowBetween returns a latency function for a slowdown in a period after the fault's start.
func slowBetween(from, to, latency time.Duration) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration {
		if at >= from && at < to {
			return latency
		}
		return healthyLatency
	}
}

// stalledUntil returns a latency function for a stall from the fault's start.
func stalledUntil(end time.Duration) func(time.Duration) time.Duration {
	return func(at time.Duration) time.Duration { return slowBetween(0, end, end-at+healthyLatency)(at) }
}

func (r recordedTrial) history() (lines []byte) {
	for due := time.Duration(0); due < loadEnd; due += cmp.Or(r.interval, 5*ms) {
		end := due + r.latency(due-faultStart)
		op := history.Op{
			ID: int64(due/ms) + 1, Client: int(due / ms), Key: "k", Kind: history.Get, Outcome: history.OK,
			Due: int64(due), Call: int64(due), Return: int64(end), Node: "n1",
		}
		if r.movesAfter > 0 && due >= faultStart+r.movesAfter {
			op.Node = "n2"
		}
		if r.waitsForClients {
			op.Call = int64(max(due, end-cmp.Or(r.serviceTime, healthyLatency)))
		} else if timeout := cmp.Or(r.timeout, time.Second); end > due+timeout {
			op.Outcome = history.Unknown
			op.Return = int64(due + timeout)
		}
		lines = append(history.AppendJSON(lines, &op), '\n')
	}
	return lines
}

func (r recordedTrial) events(t *testing.T) (lines []byte) {
	hostUsage := []run.HostCPUInterval{{Span: run.Span{End: int64(loadEnd)}, StolenCPU: r.steal}}
	events := []run.Event{
		{T: int64(faultStart), Type: run.FaultFired, Fault: "f1"},
		{Type: run.HostNoise, Phase: "fault", Data: run.Pack(run.HostData{CPUIntervals: hostUsage})},
	}
	if r.failoverAfter > 0 {
		events = append(events, run.Event{T: int64(faultStart + r.failoverAfter), Type: run.RoleMoved, Fault: "f1"})
	}
	for _, event := range events {
		line, err := json.Marshal(event)
		if err != nil {
			t.Fatal(err)
		}
		lines = append(append(lines, line...), '\n')
	}
	return lines
}

// measure returns the trial's observation, and the reason why it is excluded.
func (r recordedTrial) measure(t *testing.T) (Observation, string) {
	t.Helper()
	trial := r.run(t)
	observation, err := observationOf(trial)
	if err != nil {
		t.Fatal(err)
	}
	observation.TimeLimit, observation.IsDisturbed, observation.Baseline = 0, false, Baseline{}
	return observation, trial.Excluded
}

// run returns the measured trial.
func (r recordedTrial) run(t *testing.T) sweep.Trial {
	t.Helper()
	options := defaultOptions("workload.timeout=" + cmp.Or(r.timeout, time.Second).String())
	options.Faults = []string{"fsync"}
	if r.limit != "" {
		options.Limit = r.limit
	}
	d := mustDesign(t, options)
	state, err := newProgress(d.storedSettings, shard.Shard{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	state.load = &Observation{Rate: 200}
	state.baselines = r.earlierBaselines
	planned := plannedTrial{CellID: CellID{Fault: "fsync", Role: r.role}, intensity: 10}
	job, err := d.trialJob(state, planned, "test")
	if err != nil {
		t.Fatal(err)
	}
	fault := run.Fault{
		ID: "f1", Nodes: []string{"n1>n2", "n1>client"}, Start: int64(faultStart), End: int64(faultEnd),
		Bit: run.EffectVerified, Overlap: 1,
	}
	if r.healedAfter > 0 {
		fault.End = int64(faultStart + r.healedAfter)
	}
	if r.isUnverified {
		fault.Bit = run.EffectAbsent
	}
	if r.isUnreached {
		fault.Measured = map[string]any{run.LimitReachedKey: false}
	}
	res := run.Result{
		Verdict: run.Pass, Faults: []run.Fault{fault}, Phases: []run.Phase{{Name: "fault", End: int64(loadEnd)}},
	}
	res.Load.PoolBound = r.poolBound
	files := fstest.MapFS{
		run.PlanFile: {Data: plan.Encode(job.Plan)}, run.EventsFile: {Data: r.events(t)},
		run.HistoryFile: {Data: r.history()},
	}
	trials, err := job.Measure(files, res, nil, time.Second)
	if err != nil || len(trials) != 1 || trials[0].FaultUnverified != r.isUnverified {
		t.Fatalf("trials %+v, error %v", trials, err)
	}
	if got := waitedForClients(trials[0]); r.serviceTime == 0 && got != r.waitsForClients {
		t.Errorf("waited for clients: %v, want %v", got, r.waitsForClients)
	}
	return trials[0]
}

func TestObservationOfATrial(t *testing.T) {
	for _, tt := range []struct {
		name  string
		trial recordedTrial
		want  Observation // Goodput is compared within 5 points
	}{
		{
			"no harm",
			recordedTrial{role: Follower, latency: slowBetween(0, testHold, 40*ms)},
			Observation{Goodput: 1, RescuedBy: ByLeavingBehind},
		},
		{
			"CPU steal cannot explain that there is no harm",
			recordedTrial{role: Follower, latency: slowBetween(0, testHold, 40*ms), steal: 0.3},
			Observation{Goodput: 1, RescuedBy: ByLeavingBehind},
		},
		{
			"CPU steal cannot explain great harm",
			recordedTrial{role: Follower, latency: slowBetween(0, testHold-100*ms, 260*ms), steal: 0.3},
			Observation{OverLimit: true, Goodput: 1},
		},
		{
			"a relative limit",
			recordedTrial{role: Follower, limit: "p50 < 3x baseline", latency: slowBetween(0, testHold, 7*ms)},
			Observation{OverLimit: true, Goodput: 1},
		},
		{
			"slow until after the heal",
			recordedTrial{role: Leader, latency: slowBetween(0, testHold+700*ms, 60*ms)},
			Observation{OverLimit: true, Goodput: 1, Recovery: 700 * ms},
		},
		{
			"slow until the run ends",
			recordedTrial{role: Leader, latency: slowBetween(0, time.Hour, 60*ms)},
			Observation{OverLimit: true, Goodput: 1, Recovery: 1600 * ms, NotRecovered: true},
		},
		{
			"a failover",
			recordedTrial{role: Leader, latency: stalledUntil(1500 * ms), failoverAfter: 1500 * ms},
			Observation{OverLimit: true, Goodput: 0.83, RescuedBy: ByFailover},
		},
		{
			"the clients' backlog does not hide a failover",
			recordedTrial{
				role: Leader, latency: slowBetween(0, testHold, 1500*ms), waitsForClients: true,
				failoverAfter: 1500 * ms,
			},
			Observation{OverLimit: true, RescuedBy: ByFailover, OverLimitBy: run.LimitHost},
		},
		{
			"a late failover is judged from its own time on",
			recordedTrial{role: Leader, latency: stalledUntil(2700 * ms), failoverAfter: 2700 * ms},
			Observation{OverLimit: true, Goodput: 0.43, RescuedBy: ByFailover},
		},
		{
			"replies from before a failover do not count for it",
			recordedTrial{
				role: Leader, latency: slowBetween(2700*ms, testHold, 400*ms), failoverAfter: 2700 * ms,
			},
			Observation{OverLimit: true, Goodput: 1},
		},
		{
			"a failover that does not help",
			recordedTrial{role: Leader, latency: stalledUntil(testHold), failoverAfter: 1500 * ms},
			Observation{OverLimit: true, Goodput: 0.33}, // the requests of the last second
		},
		{
			"a slow follower that wins an election is no failover",
			recordedTrial{role: Follower, latency: slowBetween(0, testHold, 60*ms), failoverAfter: 1500 * ms},
			Observation{OverLimit: true, Goodput: 1},
		},
		{
			"a follower is dropped",
			recordedTrial{role: Follower, latency: stalledUntil(900 * ms)},
			Observation{OverLimit: true, Goodput: 1, RescuedBy: ByLeavingBehind},
		},
		{
			"the store gets no credit if the clients turn to another node",
			recordedTrial{role: AnyNode, latency: stalledUntil(900 * ms), movesAfter: 900 * ms},
			Observation{OverLimit: true, Goodput: 1, RescuedBy: ByAvoiding},
		},
		{
			"a pause that ends by itself is no rescue",
			recordedTrial{role: Leader, latency: stalledUntil(900 * ms), healedAfter: 900 * ms},
			Observation{OverLimit: true, Goodput: 1},
		},
		{
			"replies that only the heal releases are no rescue",
			recordedTrial{role: Leader, limit: "errors < 1%", latency: stalledUntil(testHold)},
			Observation{OverLimit: true, Goodput: 0.33}, // the requests of the last second
		},
		{
			"nor are they if the heal comes a little early",
			recordedTrial{role: Leader, limit: "p95 < 2s", latency: stalledUntil(2950 * ms), healedAfter: 2950 * ms},
			Observation{OverLimit: true, Goodput: 0.35}, // a p95 above the timeout meets no limit
		},
		{
			"late replies are no goodput",
			recordedTrial{role: Leader, latency: stalledUntil(2900 * ms), waitsForClients: true},
			Observation{OverLimit: true, Goodput: 0.37, OverLimitBy: run.LimitHost, CollapsedBy: run.LimitHost},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			got, excluded := tt.trial.measure(t)
			if got.Goodput > tt.want.Goodput-0.05 && got.Goodput < tt.want.Goodput+0.05 {
				got.Goodput = tt.want.Goodput
			}
			tt.want.Metric, tt.want.Limit, tt.want.Consistency = got.Metric, got.Limit, NotChecked
			if got != tt.want || excluded != "" {
				t.Errorf("got %+v, want %+v; excluded: %q", got, tt.want, excluded)
			}
		})
	}
}

// At a low rate, one late reply to an earlier request is enough for a good goodput at the end of a trial.
func TestLateRepliesToEarlierRequestsAreNoRescue(t *testing.T) {
	for name, interval := range map[string]time.Duration{
		"no request is due at the end of the trial": 1300 * ms,
		"the heal releases the last request":        900 * ms,
	} {
		trial := recordedTrial{
			role: AnyNode, limit: "max < 850ms", interval: interval,
			latency: func(at time.Duration) time.Duration {
				return slowBetween(0, testHold, min(990*ms, testHold-at+healthyLatency))(at)
			},
		}
		if got, _ := trial.measure(t); !got.OverLimit || got.RescuedBy != "" {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestALimitInPercentIsComparedWithAShareOfTheRequests(t *testing.T) {
	trial := recordedTrial{role: Leader, limit: "errors < 10%", latency: slowBetween(0, 150*ms, time.Hour)}
	if got, _ := trial.measure(t); got.OverLimit || got.Metric != 5 {
		t.Errorf("30 of 600 requests failed: %+v", got)
	}
}

func TestTrialsThatProveNothingAreExcluded(t *testing.T) {
	slow := slowBetween(0, testHold, 60*ms)
	for want, trial := range map[string]recordedTrial{
		"CPU steal was 60 %": {role: Leader, latency: slow, steal: 0.6},
		"was not verified":   {role: Leader, latency: slow, isUnverified: true},
		"the limit was not met before the fault: p95 was": {role: Leader, latency: slowBetween(-time.Second, 0, 60*ms)},
	} {
		if _, excluded := trial.measure(t); !strings.Contains(excluded, want) {
			t.Errorf("excluded because %q, want %q", excluded, want)
		}
	}
}

func TestOneSlowBaselineNeitherExcludesATrialNorMovesARelativeLimit(t *testing.T) {
	usual := Baseline{Metric: float64(healthyLatency), Goodput: 200, ReadsInTime: 1, WritesInTime: 1}
	for limit, want := range map[string]time.Duration{"p95 < 50ms": 50 * ms, "p95 < 3x baseline": 3 * healthyLatency} {
		trial := recordedTrial{role: Leader, limit: limit, latency: slowBetween(-time.Second, 0, 60*ms)}
		trial.earlierBaselines = []Baseline{usual, usual}
		if got, excluded := trial.measure(t); excluded != "" || got.Limit != float64(want) {
			t.Errorf("%s: the limit is %v; excluded: %q", limit, got.Limit, excluded)
		}
	}
}

func TestTrialsCountOnAModeratelyBusyHostWhateverTheirOutcome(t *testing.T) {
	for _, latency := range []time.Duration{20 * ms, 60 * ms, 150 * ms, time.Minute} {
		trial := recordedTrial{role: Leader, latency: slowBetween(0, testHold, latency), steal: 0.3}
		if _, excluded := trial.measure(t); excluded != "" {
			t.Errorf("a latency of %v is excluded: %s", latency, excluded)
		}
	}
}

func TestAnUnreachedQuotaCountsWhateverTheClientsSaw(t *testing.T) {
	for _, latency := range []time.Duration{healthyLatency, 60 * ms} {
		trial := recordedTrial{role: Leader, latency: slowBetween(0, testHold, latency), isUnreached: true}.run(t)
		if trial.Excluded != "" || !trial.LimitUnreached {
			t.Errorf("at %v: unreached: %v, excluded because %q", latency, trial.LimitUnreached, trial.Excluded)
		}
	}
}

func TestATrialHasTheValuesOfTheFigure(t *testing.T) {
	// The requests of the first 500 ms time out, which are a sixth.
	trial := recordedTrial{role: Leader, latency: stalledUntil(1500 * ms)}.run(t)
	var got []string
	for _, f := range mustDesign(t, defaultOptions()).FigureRows() {
		got = append(got, f.String()+" "+f.FormatIn(trial))
	}
	if want := "p95 >1s, goodput 166/s, downtime 1.5s"; strings.Join(got, ", ") != want {
		t.Errorf("got %q, want %s", got, want)
	}
}

func TestConsistencyOfARun(t *testing.T) {
	linearizable := run.Consistency{Verdict: "ok"}
	for _, tt := range []struct {
		res  run.Result
		want Consistency
	}{
		{run.Result{Verdict: run.Pass}, NotChecked},
		{run.Result{Verdict: run.Fail, Consistency: linearizable}, Consistent},
		{run.Result{Checks: []run.Check{{Verdict: run.Pass}}}, Consistent},
		{run.Result{Consistency: linearizable, Durability: run.Durability{Verdict: "unknown"}}, ConsistencyUnknown},
		{run.Result{Consistency: linearizable, Checks: []run.Check{{Verdict: run.Inconclusive}}}, ConsistencyUnknown},
		{run.Result{Verdict: run.Violation, Consistency: linearizable}, Violated},
	} {
		if got := consistencyOf(tt.res); got != tt.want {
			t.Errorf("%+v: %s, want %s", tt.res, got, tt.want)
		}
	}
}

func TestALatencyThatIsOnlyABoundIsAtMostTheTimeout(t *testing.T) {
	trial := sweep.Trial{Values: map[string]metric.Measurement{
		"p95": {Value: 1.4e9, Low: 1.4e9, IsLowerBound: true},
		"p99": {Value: 1.4e9},
	}}
	for name, want := range map[string]string{"p95": ">1s", "p99": "1.4s"} {
		capBoundsAtTimeout(&trial, sweep.NewMetric(name), time.Second)
		if got := sweep.NewMetric(name).FormatIn(trial); got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}
