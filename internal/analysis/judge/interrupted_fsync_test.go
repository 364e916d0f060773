package judge

import (
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/history"
	"brownout/internal/run"
)

func TestFailureAfterAnInterruptedFsyncIsNotTheStores(t *testing.T) {
	const eintr = "fsync: Interrupted system call"
	for _, tt := range []struct {
		node, log string
		hasFilter bool
		want      run.Reason
	}{
		{"n1", eintr, true, run.FsyncInterrupted},
		{"n1", "sqlite3.OperationalError: disk I/O error", true, run.FsyncInterrupted},
		{"n1", "fdatasync failed", true, run.FsyncInterrupted},
		{"n1", "fsync failed: it took too long", true, run.NotRecovered},
		{"n1", eintr, false, run.NotRecovered},
		{"n2", eintr, true, run.NotRecovered},
	} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.manifest.Target.Disk.Filter = tt.hasFilter
		withNodeNotReady("n1", "is not ready")(st)

		files := st.files(t)
		files["nodes/"+tt.node+"/stderr.log"] = &fstest.MapFile{Data: []byte(tt.log + "\n")}
		judgetest.AssertEqual(t, tt.node+" logs "+tt.log, mustJudge(t, files).Reason, tt.want)
	}
}

func TestInterruptedFsyncExplainsErrorsButNotLatency(t *testing.T) {
	for expectation, want := range map[string]run.Reason{
		"linearizable":              run.AllChecksPassed,
		"p99(put) during f1 < 10ms": run.ExpectationMissed,
		"errors during f1 < 1%":     run.FsyncInterrupted,
	} {
		st := newHealthyRun()
		st.enableStallRecording()
		st.manifest.Target.Disk.Filter = true
		withExpectation(expectation)(st)
		if want == run.FsyncInterrupted {
			st.setOutcomes(6*s, 7*s, history.Fail, ms, "status 500")
		}

		files := st.files(t)
		files["nodes/n2/stdout.log"] = &fstest.MapFile{Data: []byte("fsync: EINTR\n")}
		res := mustJudge(t, files)
		judgetest.AssertEqual(t, expectation, res.Reason, want)
		judgetest.AssertEqual(t, "disk", res.Target.Disk.String(), "with fsync filter")
	}
}
