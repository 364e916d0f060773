package judge

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// newProgramRun returns a healthy run of a user's HTTP store, with these guarantees and expectations.
func newProgramRun(durability string, expectations ...string) *fakeRun {
	r := newHealthyRun()
	r.plan.Load.RemovesKeys = true
	r.plan.Target.Kind = plan.ExecKind
	r.plan.Target.Program = &plan.Program{Guarantees: map[string]string{"durability": durability}}

	promised := map[string]run.Promised{"": run.Undeclared, "always": run.PromisedYes, "none": run.PromisedNo}
	r.manifest.Target.Guarantees = &run.Guarantees{Durability: run.Claim{Promised: promised[durability]}}

	r.plan.Expect = nil
	for _, text := range expectations {
		r.plan.Expect = append(r.plan.Expect, plan.Expectation{Text: text})
	}
	return r
}

// addOp adds an operation of 1 ms with a client of its own.
func (r *fakeRun) addOp(o history.Op, call int64) {
	o.Client = 1000 + len(r.ops)
	o.ID += int64(len(r.ops) + 1000)
	o.Due, o.Call, o.Return = call, call, call+ms

	at := slices.IndexFunc(r.ops, func(other history.Op) bool { return other.Call > call })
	if at < 0 {
		at = len(r.ops)
	}
	r.ops = slices.Insert(r.ops, at, o)
}

// addCanaries writes a canary each second. The final reads miss those that the pattern marks with x.
func (r *fakeRun) addCanaries(pattern string) {
	for i, mark := range pattern {
		key := fmt.Sprint("k", history.CanaryKeyBase+1+i)
		write := history.Op{ID: history.CanaryIDBase, Key: key, Kind: history.Put, Value: new("v" + key)}
		write.Outcome, write.Phase = history.OK, history.Background
		r.addOp(write, int64(i+1)*s)

		read := history.Op{Key: key, Kind: history.Get, Outcome: history.OK, Phase: history.Final}
		if mark != 'x' {
			read.Result = write.Value
		}
		r.addOp(read, 12600*ms)
	}
}

// outcomeOf returns a run's verdict, and the checks with an unclaimed observation.
func outcomeOf(t *testing.T, r *fakeRun) string {
	t.Helper()
	res := mustJudge(t, r.files(t))
	outcome := string(res.Verdict)
	for _, u := range res.Unclaimed {
		outcome += fmt.Sprintf(", %d against %s", u.Count, u.Check)
	}
	return outcome
}

func TestMissingCanariesCountUnlessTheScenarioClaimsNoDurability(t *testing.T) {
	const durable = "no acknowledged write is lost"
	for _, tt := range []struct {
		durability, expectation, canaries, want string
	}{
		{"always", "", "...", "pass"},
		{"always", "", "xx.", "violation"},
		{"", durable, "xx.", "violation"},
		{"", "linearizable", "xx.", "violation"},
		{"none", durable, "xx.", "violation"},
		{"", "", ".x.", "violation"},
		{"", "", "xx.", "pass, 2 against durable"},
		{"none", "", ".x.", "pass, 1 against durable"},
		{"none", "linearizable", "xx.", "pass, 2 against durable"},
	} {
		r := newProgramRun(tt.durability, slices.DeleteFunc([]string{tt.expectation}, isEmpty)...)
		r.addCanaries(tt.canaries)
		if got := outcomeOf(t, r); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func isEmpty(text string) bool { return text == "" }

func TestCacheIsNotAccusedOfKeysThatTheCanariesMayHaveDisplaced(t *testing.T) {
	for result, want := range map[*string]run.Verdict{nil: run.Inconclusive, new("v0"): run.Violation} {
		r := newProgramRun("none")
		r.ops[len(r.ops)-1].Result = result
		r.addCanaries("x..")

		res := mustJudge(t, r.files(t))
		if res.Verdict != want || strings.Contains(res.Why, "workload.canaries: false") != (want == run.Inconclusive) {
			t.Errorf("%s: %s; want %s", res.Verdict, res.Why, want)
		}
	}
}

func TestEachCanaryExplainsOneDisplacedKey(t *testing.T) {
	for canaries, want := range map[string]run.Verdict{"x": run.Violation, "xx": run.Inconclusive} {
		r := newProgramRun("none")
		for _, key := range []string{"k8", "k9"} {
			r.addOp(history.Op{Key: key, Kind: history.Put, Value: new("v" + key), Outcome: history.OK}, s)
			r.addOp(history.Op{Key: key, Kind: history.Get, Outcome: history.OK, Phase: history.Final}, 12600*ms)
		}
		r.addCanaries(canaries)

		if res := mustJudge(t, r.files(t)); res.Verdict != want {
			t.Errorf("%d canaries: %s: %s", len(canaries), res.Verdict, res.Why)
		}
	}
}

func TestRefusalsAtASizeLimitAreCountedEvenDuringAFault(t *testing.T) {
	r := newProgramRun("always")
	r.plan.Target.Program.Command = []string{"--maxmemory"}
	refusal := history.Op{Key: "k9", Kind: history.Put, Value: new("v0"), Error: "OOM command not allowed"}
	refusal.Outcome = history.Fail
	r.addOp(refusal, r.event(run.FaultFired).T+s)

	if got, want := outcomeOf(t, r), "pass, 1 against progress"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func TestSuccessWithoutAValueIsWeighedAtAnyTime(t *testing.T) {
	for phase, want := range map[string]string{
		history.Background: "inconclusive",
		history.Unchecked:  "pass, 1 against linearizable",
	} {
		for _, at := range []int64{s, 5 * s, 12600 * ms} { // before, during and after the fault
			r := newProgramRun("always")
			read := history.Op{ID: history.AuditIDBase, Key: "k1", Kind: history.Get, Node: "n3", Phase: phase}
			read.Outcome, read.Error = history.Unknown, history.ErrUnfamiliarSuccess.Error()
			r.addOp(read, at)

			if got := outcomeOf(t, r); got != want {
				t.Errorf("%s, at %d: %s, want %s", phase, at, got, want)
			}
		}
	}
}

func TestUnconfirmedAbsenceCountsOnceItsNodeHasStarted(t *testing.T) {
	restart := func(r *fakeRun) {
		r.addEvent(run.Event{T: 6 * s, Type: run.NodeStarted, Node: "n3"})
		r.addEvent(run.Event{T: 7 * s, Type: run.NodeReady, Node: "n3"})
	}
	probesLeader := func(r *fakeRun) { r.plan.Target.Program.Leader.HTTP = ":80/status" }
	probesReadiness := func(r *fakeRun) { r.plan.Target.Program.Ready.HTTP = ":80/health" }
	refusesAt := func(at int64) func(*fakeRun) {
		return func(r *fakeRun) {
			refusal := history.Op{ID: history.AuditIDBase, Key: "k1", Kind: history.Get, Node: "n3", Error: "HTTP 503"}
			refusal.Outcome, refusal.Phase = history.Fail, history.Unchecked
			r.addOp(refusal, at)
		}
	}

	type changes = []func(*fakeRun)
	for _, tt := range []struct {
		name    string
		changes changes
		key     string
		at      int64
		want    string
	}{
		{"no evidence", nil, "k1", 9 * s, "inconclusive"},
		{"the key was never written", nil, "k9", 9 * s, "pass"},
		{"refused earlier", changes{refusesAt(2 * s)}, "k1", 9 * s, "violation"},
		{"refused while it restarted", changes{restart, refusesAt(8 * s)}, "k1", 9 * s, "inconclusive"},
		{"answered the leader probe", changes{restart, probesLeader}, "k1", 9 * s, "violation"},
		{"before the leader probe", changes{restart, probesLeader}, "k1", 6500 * ms, "inconclusive"},
		{"ready", changes{restart, probesReadiness}, "k1", 9 * s, "violation"},
		{"not ready", changes{restart, probesReadiness}, "k1", 6500 * ms, "pass, 1 against linearizable"},
	} {
		r := newProgramRun("always")
		for _, change := range tt.changes {
			change(r)
		}
		read := history.Op{ID: history.AuditIDBase, Key: tt.key, Kind: history.Get, Node: "n3", Outcome: history.Fail}
		read.Phase, read.Error = history.Background, history.ErrUnconfirmedAbsence.Error()
		r.addOp(read, tt.at)

		if got := outcomeOf(t, r); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestCanaryThatTheStoreIgnoredBeforeTheLoadIsNotDropped(t *testing.T) {
	for durability, want := range map[string]string{"always": "inconclusive", "": "pass, 1 against durable"} {
		r := newProgramRun(durability)
		r.addEvent(run.Event{T: -s, Type: run.Note, Kind: run.IgnoredCanaryNote, Text: "no effect"})
		if got := outcomeOf(t, r); got != want {
			t.Errorf("durability %q: %s, want %s", durability, got, want)
		}
	}
}

func TestStaleReadBeforeTheLoadIsNotDropped(t *testing.T) {
	for _, tt := range []struct {
		expectations []string
		noCanaries   bool
		want         string
	}{
		{[]string{"linearizable"}, false, "inconclusive"},
		{[]string{"linearizable"}, true, "pass, 1 against linearizable"},
		{nil, false, "pass, 1 against linearizable"},
	} {
		r := newProgramRun("", tt.expectations...)
		r.plan.Load.NoCanaries = tt.noCanaries
		r.addEvent(run.Event{T: -s, Type: run.Note, Kind: run.StaleTestReadNote, Text: "a read missed a write"})
		if got := outcomeOf(t, r); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

func TestStoreThatServesNoWriteAtTheEndFailsUnlessThereIsEvidence(t *testing.T) {
	const oom = "OOM command not allowed"
	probeFor := func(length int64) func(*fakeRun, *run.FailureData) {
		return func(r *fakeRun, f *run.FailureData) {
			f.CPUWait = new(0.9)
			r.ops = append(r.ops, history.Op{
				ID:      history.ProbeIDBase,
				Key:     "k1",
				Kind:    history.Put,
				Value:   new("v0"),
				Phase:   history.Unchecked,
				Outcome: history.Unknown,
				Call:    13 * s,
				Return:  13*s + length,
			})
		}
	}
	withLimit := func(r *fakeRun, _ *run.FailureData) { r.plan.Target.Program.Command = []string{"--maxmemory"} }
	withUnknownMember := func(_ *fakeRun, f *run.FailureData) { f.UnknownMembers = []string{"n3"} }
	onlyNewKeys := func(canaries int) func(*fakeRun, *run.FailureData) {
		return func(r *fakeRun, f *run.FailureData) {
			f.OnlyNewKeys = true
			r.event(run.LoadEnded).Data = run.Pack(run.LoadData{Extra: &run.ExtraRequests{Writes: canaries}})
		}
	}

	for _, tt := range []struct {
		name   string
		change func(*fakeRun, *run.FailureData)
		want   run.Verdict
	}{
		{"says that it is full", func(*fakeRun, *run.FailureData) {}, run.Fail},
		{"has a limit", withLimit, run.Pass},
		{"is starved, and refuses at once", probeFor(maxPromptReply), run.Fail},
		{"is starved, and slow", probeFor(maxPromptReply + 1), run.Inconclusive},
		{"may lack a quorum", withUnknownMember, run.Inconclusive},
		{"refuses only new keys", onlyNewKeys(0), run.Fail},
		{"may be full of canaries", onlyNewKeys(9), run.Inconclusive},
	} {
		r := newProgramRun("always")
		afterLoad := run.Span{Start: 12 * s, End: 27 * s}
		failure := run.FailureData{Stage: run.StageWrites, RequestError: oom, Span: afterLoad}
		tt.change(r, &failure)
		r.addEvent(run.Event{T: 27 * s, Type: run.StoreFailed, Data: run.Pack(failure)})

		if res := mustJudge(t, r.files(t)); res.Verdict != tt.want {
			t.Errorf("%s: %s: %s", tt.name, res.Verdict, res.Why)
		}
	}
}

// refuse makes the store refuse the reads or the writes of a period.
func (r *fakeRun) refuse(reads bool, from, to int64) {
	state := map[string]*string{}
	for i := range r.ops {
		switch o := &r.ops[i]; {
		case o.Kind.IsRead() == reads && from <= o.Call && o.Call < to:
			o.Outcome, o.Error, o.Result = history.Fail, "refused", nil
		case o.Kind.IsRead():
			o.Result = state[o.Key]
		default:
			state[o.Key] = o.Value
		}
	}
}

func TestRefusedReadsAreAHangLikeRefusedWrites(t *testing.T) {
	for until, want := range map[int64]string{7 * s: "fail", 2 * s: "pass, 17 against progress"} {
		r := newProgramRun("always")
		r.plan.Faults = nil
		r.events = slices.DeleteFunc(r.events, func(e run.Event) bool { return e.Fault != "" })
		r.refuse(true, s, until)

		if got := outcomeOf(t, r); got != want {
			t.Errorf("until %d ns: %s, want %s", until, got, want)
		}
	}
}

func TestMajorityMustServeWithoutAFollowerInATimelineOfFailovers(t *testing.T) {
	isolated := []string{"n1>n2", "n2>n1", "n1>n3", "n3>n1"}
	for _, tt := range []struct {
		name           string
		needsFailover  bool
		kind           string
		site           []string
		routedTo, away string
	}{
		{"cut off", true, plan.Partition, isolated, "n2", "n1"},
		{"paused", true, "process.pause", []string{"n1"}, "n2", "n1"},
		{"another timeline", false, plan.Partition, isolated, "n2", ""},
		{"cut off in one direction", true, plan.Partition, []string{"n2>n1", "n3>n1"}, "n2", ""},
		{"the leader", true, "process.pause", []string{"n2"}, "n3", ""},
		{"the clients stay with the follower", true, plan.Partition, isolated, "n1", ""},
	} {
		r := newProgramRun("always")
		r.plan.NeedsFailover = tt.needsFailover
		r.plan.Faults[0].Kind = tt.kind
		fired := r.event(run.FaultFired)
		fired.T, fired.Kind, fired.Nodes, fired.Requested = 2*s, tt.kind, tt.site, nil
		r.refuse(false, 2*s, 8*s)
		for i := range r.ops {
			r.ops[i].Node = tt.routedTo
		}

		res := mustJudge(t, r.files(t))
		isHang := res.Verdict == run.Fail && res.Reason == run.Hang && res.Story != nil
		if res.Progress.FollowerAway != tt.away || isHang != (tt.away != "") {
			t.Errorf("%s: %s: %s; %+v", tt.name, res.Verdict, res.Why, res.Progress)
		}
	}
}
