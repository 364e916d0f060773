package text

import (
	"strings"
	"testing"

	"brownout/internal/run"
)

// printDiagnosis returns the terminal text of d, with single spaces between its words.
func printDiagnosis(t *testing.T, d run.Diagnosis) string {
	t.Helper()
	var out strings.Builder
	if err := (Terminal{}).Diagnosis(&out, d); err != nil {
		t.Fatal(err)
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestDiagnosisPrintsEachFactOnce(t *testing.T) {
	disk := run.Suspect{
		Culprit: run.CulpritDisk, Node: "n1", Confidence: 0.9, Share: new(0.8), Evidence: []string{"n1: fsync 30ms"},
		Remedy: "replace it", Command: "iostat",
	}
	otherDisk := disk
	otherDisk.Node = "n2"
	otherDisk.Evidence = []string{"n2: fsync 9ms"}
	hostDisk := disk
	hostDisk.Shared = true
	lock := run.Suspect{
		Culprit: run.CulpritLocks, Node: "n1", Confidence: 0.6, Evidence: []string{"3 waiters"}, Remedy: "shard it",
		Signals: []run.Signal{{}, {Place: &run.Place{Function: "main.reserve"}}},
	}
	slowdown := func(start int64, text string, suspects ...run.Suspect) run.SlowTime {
		return run.SlowTime{
			Start: start, End: start + 1e9, Answer: run.AnswerSingleCause, Text: text, Suspects: suspects,
			Felt: []run.Felt{{What: "p50", Before: 1e6, Now: float64(start / 100), Unit: "ns"}},
		}
	}
	bottleneck := func(start int64, evidence ...string) *run.Bottleneck {
		return &run.Bottleneck{
			Culprit: run.CulpritDisk, Node: "n1", Start: start, End: 2e9, Share: 0.5, Text: "disk on n1: fsync",
			Evidence: evidence, Remedy: disk.Remedy, Command: disk.Command,
		}
	}
	const (
		diskDetails = ", 80% of the added latency, confidence 0.90 fsync 30ms remedy: replace it in production: iostat"
		impact      = "Client impact, 1s to 2s p50 1ms → 10ms "
		first       = impact + "Cause: disk on n1" + diskDetails
		otherText   = " Cause: disk on n2, 80% of the added latency, confidence 0.90 fsync 9ms remedy: as for "
		lockText    = " Cause: locks on n1, in main.reserve, confidence 0.60 3 waiters remedy: shard it"
	)
	once := []run.SlowTime{slowdown(1e9, "disk on n1: fsync 30ms", disk)}
	for _, tt := range []struct {
		name string
		d    run.Diagnosis
		want string
	}{
		{"the bottleneck is the suspect", run.Diagnosis{Slow: once, Bottleneck: bottleneck(1e9, "fsync 30ms")}, first},
		{
			"the bottleneck has another window",
			run.Diagnosis{Slow: once, Bottleneck: bottleneck(0, "fsync 15ms")},
			first + " Bottleneck: disk on n1, 50 % of a request's time from 0s to 2s fsync 15ms " +
				"remedy: as for disk on n1, above",
		},
		{
			"the worst of two slowdowns with one cause has the evidence",
			run.Diagnosis{Text: "worst", Slow: []run.SlowTime{slowdown(5e8, "mild", disk), slowdown(1e9, "worst", disk)}},
			first + " Other slowdowns with the same cause 0.5s to 1.5s: p50 1ms → 5ms",
		},
		{
			"another node is another cause, and the worst comes first",
			run.Diagnosis{Text: once[0].Text, Slow: []run.SlowTime{slowdown(5e8, "", otherDisk), once[0]}},
			first + " Client impact, 0.5s to 1.5s p50 1ms → 5ms" + otherText + "disk on n1, above",
		},
		{
			"a remedy refers to the host by that name",
			run.Diagnosis{Slow: []run.SlowTime{slowdown(1e9, "", hostDisk, otherDisk)}},
			impact + "Cause: disk on the host" + diskDetails + otherText + "disk on the host, above",
		},
		{
			"a slowdown has two causes",
			run.Diagnosis{Slow: []run.SlowTime{slowdown(1e9, "", disk, lock)}},
			first + lockText,
		},
		{
			"inspected processes have two suspects",
			run.Diagnosis{
				Text: "summary", Suspects: []run.Suspect{disk, lock},
				Bottleneck: bottleneck(0, "n1: fsync 30ms", "n1: no reply"),
			},
			"summary Cause: disk on n1" + diskDetails + lockText + " Also observed n1: no reply",
		},
	} {
		if got := printDiagnosis(t, tt.d); got != tt.want {
			t.Errorf("%s:\n got %s\nwant %s", tt.name, got, tt.want)
		}
	}
}

func TestCallGraphShowsCallsPerRequestUnlessTheyStayedNearOne(t *testing.T) {
	for _, tt := range []struct {
		before, now float64
		want        string
	}{
		{0, 0, ""},
		{1, 1.05, ""},
		{0, 0.95, ""},
		{1.02, 39.7, "1 → 40"},
		{0, 198, "198"},
		{3, 3.1, "3.1"},
		{0.1, 1, "0.1 → 1"},
	} {
		edge := run.CallEdge{From: "n1", To: "n2", PerRequest: tt.now, PerRequestBefore: tt.before}
		graph := &run.CallGraph{Edges: []run.CallEdge{{From: "client", To: "n1"}, edge}}
		text := printDiagnosis(t, run.Diagnosis{Accounts: []run.Account{{}}, Graph: graph})
		if _, got, _ := strings.Cut(text, "calls per request: "); got != tt.want {
			t.Errorf("from %g to %g: %q, want %q", tt.before, tt.now, got, tt.want)
		}
	}
}
