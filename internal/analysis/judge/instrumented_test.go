package judge

import (
	"strconv"
	"strings"
	"testing"
	"testing/fstest"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/run"
	"brownout/internal/run/gocover"
)

const raceReport = `==================
WARNING: DATA RACE
Write at 0x00c000012345 by goroutine 8:
  runtime.mapassign()
      /go/map.go:1 +0x0
  main.(*kv).put()
      /src/kv.go:12 +0x44

Previous read at 0x00c000012345 by main goroutine:
  main.get()
      /src/kv.go:7 +0x2e

Goroutine 8 (running) created at:
  main.main()
      /src/kv.go:30 +0x1
==================
`

func TestOnlyAReportOfTheRaceDetectorFailsTheRun(t *testing.T) {
	const write = "write in main.(*kv).put (/src/kv.go:12)"
	const both = write + ", previous read in main.get (/src/kv.go:7)"
	filler := strings.Repeat(strings.Repeat("x", 50_000)+"\n", 100)
	cutAfter := func(end string) string { return strings.SplitAfter(raceReport, end)[0] }

	for name, tt := range map[string]struct{ log, want string }{
		"twice":          {raceReport + raceReport, "2: " + both},
		"in a large log": {filler + raceReport + filler, "102: " + both},
		"after a quote":  {"WARNING: DATA RACE\n" + raceReport, "3: " + both},
		"interleaved":    {strings.NewReplacer("RACE", "RACEhello\n", " by ", " by hello\n").Replace(raceReport), "2: " + both},
		"one access":     {cutAfter("+0x44\n"), "2: " + write},
		"no stack":       {cutAfter(" by "), "2: write in an unknown function"},
		"only the words": {cutAfter("RACE\n") + "ready at 0x1\n", ""},
		"a quoted value": {strconv.Quote(raceReport), ""},
		"without header": {strings.Replace(raceReport, "WARNING", "value=WARNING", 1), ""},
	} {
		files := newHealthyRun().files(t)
		files["nodes/n2/stderr.log"] = &fstest.MapFile{Data: []byte(tt.log)}
		res := mustJudge(t, files)

		isReported := res.Reason == run.DataRace && res.Why == "n2 reported a data race at nodes/n2/stderr.log:"+tt.want
		if isRace := tt.want != ""; isReported != isRace || (res.Verdict == run.Fail) != isRace {
			t.Errorf("%s: %s: %s; want the race %q", name, res.Verdict, res.Why, tt.want)
		}
	}
}

func TestOnlyAViolationOutranksADataRace(t *testing.T) {
	race := func(j *judgement) { j.rec.Fsys = fstest.MapFS{"nodes/n1/stdout.log": {Data: []byte(raceReport)}} }
	for _, tt := range []struct {
		other          judgementEdit
		reason, hidden run.Reason
		warnings       int
	}{
		{addViolation, run.WriteLost, "", 1},
		{withProgressVerdict(findings.Hang, ""), run.DataRace, run.Hang, 1},
		{addInterrupt, run.DataRace, "", 0},
	} {
		j := newPassingJudgement(t, race, tt.other)
		j.decideVerdict()
		res := j.res
		judgetest.AssertEqual(t, "verdict",
			[]any{res.Reason, res.HiddenReason, len(res.Warnings)}, []any{tt.reason, tt.hidden, tt.warnings})

		check := res.Checks[len(res.Checks)-1]
		judgetest.AssertEqual(t, "check",
			[]any{check.Name, check.Verdict, check.Reason, check.Brief, len(check.Output)},
			[]any{"no data race", run.Fail, run.DataRace, "DATA RACE on n1", 1})
	}
}

func TestMissingCoverageIsOnlyAWarning(t *testing.T) {
	files := newHealthyRun().files(t)
	files[gocover.MissingFile] = &fstest.MapFile{Data: []byte("n1\nn3\n")}
	res := mustJudge(t, files)
	if res.Verdict != run.Pass || !strings.Contains(strings.Join(res.Warnings, "\n"), "n1, n3 wrote no coverage") {
		t.Errorf("%s, with the warnings %q", res.Verdict, res.Warnings)
	}
}
