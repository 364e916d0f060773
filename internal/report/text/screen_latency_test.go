package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

func TestLatencyTableShowsReadsAndWritesApartIfTheLoadHasBoth(t *testing.T) {
	reads := run.Quantiles{P50: 5e5, P99: 4e6, N: 200}
	for _, tt := range []struct {
		name   string
		writes run.Quantiles
		want   string // the fault's row, or "" if the table pools reads and writes
	}{
		{"slow writes", run.Quantiles{P50: 46e6, P99: 62e6, N: 200}, "f1 disk.delay 99 500µs 4ms 46ms 62ms 0"},
		{"no difference", reads, "f1 disk.delay 99 500µs 4ms 500µs 4ms 0"},
		{"no writes", run.Quantiles{}, ""},
	} {
		r := twoFaultResult()
		r.Periods[0].ReadWriteLatency = run.ReadWriteLatency{Reads: reads, Writes: tt.writes}
		r.Phases[0].ReadWriteLatency = r.Periods[0].ReadWriteLatency
		r.Faults = r.Faults[:1]
		var markdown strings.Builder
		if err := WriteMarkdownSummary(&markdown, nil, r); err != nil {
			t.Fatal(err)
		}
		for _, text := range []string{renderShortForm(t, r), markdown.String()} {
			words := strings.Join(strings.Fields(strings.NewReplacer("|", "", `\`, "").Replace(text)), " ")
			if strings.Contains(words, "write p50") != (tt.want != "") || !strings.Contains(words, tt.want) {
				t.Errorf("%s: want the row %q in\n%s", tt.name, tt.want, text)
			}
		}
	}
}

func TestResultFitsEightyColumnsByDefaultAndKeepsItsCommandWhole(t *testing.T) {
	for _, writeP50 := range []int64{1e6, 1e9} {
		r := twoFaultResult()
		addLostWrites(&r)
		r.Reproduce = "brownout run '" + strings.Repeat("long name/", 9) + "'"
		r.Periods[1].Kind = "a-load-change-with-a-very-long-name"
		r.Periods[1].Ops.Aborts = 12_345_678
		r.Periods[1].Reads = run.Quantiles{P50: 1e6, N: 50}
		r.Periods[1].Writes = run.Quantiles{P50: writeP50, N: 50}
		r.Phases[0].ReadWriteLatency = r.Periods[1].ReadWriteLatency
		var b strings.Builder
		if err := (Terminal{}).PrintResult(&b, r); err != nil {
			t.Fatal(err)
		}
		if text := b.String(); !strings.Contains(text, r.Reproduce+"\n") || !strings.Contains(text, r.Periods[1].Kind) {
			t.Errorf("the command or a name is not whole:\n%s", text)
		}
		for line := range strings.SplitSeq(b.String(), "\n") {
			if visibleWidth(line) > 80 && !strings.HasPrefix(line, "Reproduce") {
				t.Errorf("%d columns: %s", visibleWidth(line), line)
			}
		}
	}
}

func TestExpectationWithoutALineIsAttributedToTheCommandLine(t *testing.T) {
	if got := ExpectationPosition(run.Expectation{File: "scenario.yaml"}); got != "--set" {
		t.Errorf("position %q, want --set", got)
	}
}

func TestRunThatSeeksFailuresShowsLatenciesOnlyIfALimitWasMissed(t *testing.T) {
	for name, tt := range map[string]struct {
		seeksFailures bool
		failed        int // position of the expectation that fails, from 1
		want          bool
	}{
		"an ordinary run":        {want: true},
		"all passed":             {seeksFailures: true},
		"a check failed":         {seeksFailures: true, failed: 1},
		"a latency was exceeded": {seeksFailures: true, failed: 2, want: true},
	} {
		r := passingResult()
		r.SeeksFailures = tt.seeksFailures
		r.Failovers = &run.Failovers{Outages: 2, Completed: 1}
		r.Diagnosis = run.Diagnosis{Answer: run.AnswerSingleCause, Text: "a slow disk"}
		if tt.failed > 0 {
			r.Expectations[tt.failed-1].Verdict = run.Fail
		}

		screen := renderShortForm(t, r)
		hasTable, hasDiagnosis := strings.Contains(screen, "ok/s"), strings.Contains(screen, "Diagnosis")
		if hasTable != tt.want || hasDiagnosis != tt.want || !strings.Contains(screen, r.Failovers.String()) {
			t.Errorf("%s: want the failovers, and latencies and diagnosis %v, in\n%s", name, tt.want, screen)
		}
	}
}

func TestPassWithFailoversEndsWithWhatNeverHappened(t *testing.T) {
	r := passingResult()
	r.Failovers = &run.Failovers{Outages: 2, Completed: 2}
	r.RareWork = run.RareWork{Snapshot: run.Seen, Delete: run.NotSeen, MemberChange: run.NotSeen}

	const want = "Not seen   a delete; a change of members\n"
	if screen := renderShortForm(t, r); !strings.Contains(screen, want) {
		t.Errorf("want %q in\n%s", want, screen)
	}
}
