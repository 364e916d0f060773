package judge

import (
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

func TestDiagnosisIsSkippedOnRequestUnlessExpectationNeedsIt(t *testing.T) {
	for _, tt := range []struct {
		name, expectation string
		skip, diagnosed   bool
	}{
		{"not skipped", "linearizable", false, true},
		{"skipped", "linearizable", true, false},
		{"needed for the verdict", "diagnosis is disk", true, true},
	} {
		st := newHealthyRun()
		st.setExpectations(tt.expectation)
		res, err := Judge(t.Context(), st.files(t), Options{SkipDiagnosis: func(run.Result) bool { return tt.skip }})
		if err != nil {
			t.Fatal(err)
		}
		judgetest.AssertEqual(t, tt.name, res.Diagnosis.Answer != "", tt.diagnosed)
	}
}

func TestResultRecordsInterruption(t *testing.T) {
	st := newHealthyRun()
	st.events = append([]run.Event{{T: 11 * s, Type: run.Interrupted}}, st.events...)
	if res := mustJudge(t, st.files(t)); !res.Interrupted {
		t.Errorf("the result does not record the interruption: %s, %s", res.Verdict, res.Why)
	}
}

func TestRunInWhichBrownoutCrashedIsInconclusive(t *testing.T) {
	files := newHealthyRun().files(t)
	files[run.CrashFile] = &fstest.MapFile{Data: []byte("panic: index out of range\n")}
	if res := mustJudge(t, files); res.Verdict != run.Inconclusive || res.Reason != run.TestbedBroken {
		t.Errorf("%s, %s: %s; want an inconclusive run with a broken testbed", res.Verdict, res.Reason, res.Why)
	}
}

func TestIncompleteHistoryIsAcceptedOnlyFromAnAbortedRun(t *testing.T) {
	ended := []run.Event{{Type: run.RunEnded}}
	for _, tt := range []struct {
		name     string
		events   []run.Event
		ops      int
		accepted bool
	}{
		{"all operations", ended, 10, true},
		{"one is missing", ended, 9, false},
		{"the run was killed", nil, 9, true},
		{"the run ended with an error", []run.Event{{Type: run.RunEnded, Text: "disk full"}}, 9, true},
	} {
		rec := &record.Record{Events: tt.events, Testbed: record.TestbedEvents{Load: &run.LoadData{Sent: 8, Unsent: 2}}}
		judgetest.AssertEqual(t, tt.name, rec.CheckHistoryComplete(tt.ops) == nil, tt.accepted)
	}
}

// The manifest of an older run has no settings, so those of the scenario are used.
func TestRecordedStoreSettingsArePreferredToThoseInTheScenario(t *testing.T) {
	rec := &record.Record{}
	rec.Plan.Target.Kind = "etcd"
	rec.Plan.Target.Nodes = 3
	rec.Plan.Target.Config = map[string]string{"heartbeat": "50ms"}
	rec.Plan.Target.Downstream = map[string]string{"mode": "sync"}
	judgetest.AssertEqual(t, "an older run", effectiveTarget(rec),
		run.Target{Kind: "etcd", Nodes: 3, Config: rec.Plan.Target.Config, Downstream: rec.Plan.Target.Downstream})

	rec.Manifest.Target = run.Target{
		Kind: "etcd", Nodes: 3, Program: "etcd", Version: "3.5.0", Guarantees: &run.Guarantees{},
		Config:     map[string]string{"heartbeat": "50ms", "election": "1s"},
		Downstream: map[string]string{"mode": "sync", "timeout": "1s"},
	}
	judgetest.AssertEqual(t, "recorded settings", effectiveTarget(rec), rec.Manifest.Target)
}

func TestCloneOfNilMapIsEmptyAndNotNil(t *testing.T) {
	// A nil map would appear as null in result.json.
	if got := record.CloneOrEmpty(nil); got == nil || len(got) != 0 {
		t.Errorf("got %#v, want an empty map", got)
	}
}
