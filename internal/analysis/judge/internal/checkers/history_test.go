package checkers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"brownout/checker"
	"brownout/internal/analysis/expect"
	"brownout/internal/analysis/historyformat"
	"brownout/internal/analysis/judge/internal/judgetest"
	"brownout/internal/plan"
	"brownout/internal/run"
)

// A history with too few operations is inconclusive.
func TestCheckHistoryDetectsTheWorkload(t *testing.T) {
	line := func(ms int, kind, key, rest string) string {
		return fmt.Sprintf(`{"op":%d,"client":0,"key":%q,"kind":%q,"outcome":"ok","due_ns":0,"call_ns":%[1]d000000,`+
			`"return_ns":%[1]d000001,"node":"n1",%[4]s}`+"\n", ms, key, kind, rest)
	}
	put := func(ms, revision int) string {
		return line(ms, "put", "k1", fmt.Sprintf(`"value":"v%d","data":{"reply":{"revision":%[1]d}}`, revision))
	}
	poll := func(ms, revision int) string {
		const events = `"data":{"reply":{"events":[{"key":"k1","value":"v%d","revision":%[1]d}]}}`
		return line(ms, "poll", "k", fmt.Sprintf(events, revision))
	}
	watched := put(2, 3) + put(1, 1) + line(3, "watch", "k", `"data":{"request":{"from":1}}`)
	held := line(1, "acquire", "k", `"data":{"request":{"holder":"a","ttl_ms":500},"reply":{"acquired":true}}`)
	for ms := 100; ms < 3000; ms += 100 {
		held += line(ms, "inspect", "k", `"data":{"reply":{"holder":"a"}}`)
	}
	for _, tt := range []struct {
		name, model, file string
		assume            Assumptions
		want              run.Verdict
	}{
		{"all events", "watch", watched + poll(4, 1) + poll(5, 3), Assumptions{}, run.Pass},
		{"a gap in the revisions", "watch", watched + poll(4, 1) + poll(5, 3), Assumptions{Consecutive: true}, run.Violation},
		{"a missing event", "watch", watched + poll(5, 3), Assumptions{}, run.Violation},
		{"no event", "watch", watched, Assumptions{}, run.Inconclusive},
		{"a late expiry", "lease", held, Assumptions{}, run.Inconclusive},
		{"a late expiry without faults", "lease", held, Assumptions{NoFaults: true}, run.Violation},
		{"a read of the write", "kv", put(1, 1) + line(2, "get", "k1", `"result":"v1"`), Assumptions{}, run.Pass},
		{"a read of another key", "kv", put(1, 1) + line(2, "get", "k2", `"result":null`), Assumptions{}, run.Inconclusive},
		{"a revision decreases", "kv", put(1, 2) + put(2, 1), Assumptions{}, run.Violation},
	} {
		c, err := CheckHistory(t.Context(), strings.NewReader(tt.file), historyformat.Options{},
			Options{Assume: tt.assume})
		if err != nil || c.Model != tt.model || ConsistencyVerdict(c) != tt.want {
			t.Errorf("%s: %+v, error %v; want %s in model %s", tt.name, c, err, tt.want, tt.model)
		}
	}
}

// The test also verifies that [expect.ChecksOf] lists every check.
func TestNoCheckPassesOnAnEmptyHistory(t *testing.T) {
	p := &plan.Plan{Load: plan.Load{Settings: map[string]string{"watchers": "1"}}}
	for workload, open := range ByWorkload {
		checks, err := runChecksAndClose(t.Context(), open(Input{Plan: p, Manifest: &run.Manifest{}}))
		if err != nil || WorstCheck(checks).Verdict != run.Inconclusive {
			t.Errorf("an empty history of %s: %+v, error %v", workload, checks, err)
		}
		for _, c := range checks {
			if c.Verdict == run.Pass || !slices.Contains(expect.ChecksOf[workload], c.Name) {
				t.Errorf("%s: %+v passes on an empty history, or is not in expect.ChecksOf", workload, c)
			}
		}
	}
}

// ednOp returns the two lines of a successful operation in a Jepsen history. If at is 0, the lines have no times.
func ednOp(at int, f, requested, replied string) string {
	line := func(kind, value string, time int) string {
		if at == 0 {
			return fmt.Sprintf("{:process 1 :type :%s :f :%s :value %s}\n", kind, f, value)
		}
		return fmt.Sprintf("{:process 1 :type :%s :f :%s :value %s :time %d}\n", kind, f, value, time)
	}
	return line("invoke", requested, at) + line("ok", replied, at+1)
}

func mustCheckHistory(t *testing.T, file string, format historyformat.Options, assume Assumptions) run.Consistency {
	t.Helper()
	c, err := CheckHistory(t.Context(), strings.NewReader(file), format, Options{Assume: assume})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestWeakerConsistencyLevelsNeedTimestamps(t *testing.T) {
	type summary struct {
		Format, Model            string
		Untimed, UntimedConflict bool
		StaleReads               []int // for each level
	}
	staleRead := func(step int) string {
		return ednOp(step, "write", "1", "1") + ednOp(2*step, "write", "2", "2") + ednOp(3*step, "read", "nil", "1")
	}
	own := judgetest.OpLine(1, "put", `"value":"v1"`) + judgetest.OpLine(2, "put", `"value":"v2"`) +
		judgetest.OpLine(3, "get", `"result":"v1"`)
	for file, want := range map[string]summary{
		own:           {"brownout", "kv", false, false, []int{1}},
		staleRead(10): {"edn", "cas-register", false, false, []int{1}},
		staleRead(0):  {"edn", "cas-register", true, true, nil},
	} {
		c := mustCheckHistory(t, file, historyformat.Options{}, Assumptions{})
		got := summary{Format: c.Format, Model: c.Model, Untimed: c.Untimed, UntimedConflict: c.Violations[0].Untimed}
		for _, level := range c.Levels {
			got.StaleReads = append(got.StaleReads, level.Stale)
		}
		judgetest.AssertEqual(t, file, got, want)
	}
}

// The result counts range reads and reads of nil, and does not report weaker consistency levels.
func TestLinearizableHistoryReportsOperationCountsButNoWeakerConsistencyLevels(t *testing.T) {
	file := judgetest.OpLine(1, "put", `"value":"v1"`) + judgetest.OpLine(2, "get", `"result":"v1"`) +
		failedRangeLine(3)
	c := mustCheckHistory(t, file, historyformat.Options{}, Assumptions{})
	judgetest.AssertEqual(t, "operations", c.Ops, 3)
	judgetest.AssertEqual(t, "levels", c.Levels, nil)

	file = ednOp(0, "read", "nil", "nil") + ednOp(0, "write", "1", "1")
	c = mustCheckHistory(t, file, historyformat.Options{}, Assumptions{UnrecordedReads: true})
	judgetest.AssertEqual(t, "reads of nil", c.NilReads, 1)
}

// The hint applies only to a register history from another tool, and only if that value removes all conflicts.
func TestReadOfANeverWrittenValueSuggestsSettingTheInitialValue(t *testing.T) {
	unwritten := ednOp(0, "write", "1", "1") + ednOp(0, "read", "nil", "7")
	stale := ednOp(0, "write", "1", "1") + ednOp(0, "write", "2", "2") + ednOp(0, "read", "nil", "1")
	list := ednOp(0, "append", "1", "1") + ednOp(0, "read", "nil", "[1 7]")
	own := judgetest.OpLine(1, "get", `"result":"v7"`)
	for _, tt := range []struct {
		name, file string
		format     historyformat.Options
		want       []string
	}{
		{"before any write", ednOp(0, "read", "nil", "7") + ednOp(0, "write", "7", "7"), historyformat.Options{}, []string{
			"the only conflicts are reads of 7 before any write; if that was the initial value, set it with --init",
		}},
		{"with another conflict", ednOp(0, "read", "nil", "7") + stale, historyformat.Options{}, nil},
		{"after a write", unwritten, historyformat.Options{}, nil},
		{"a stale read", stale, historyformat.Options{}, nil},
		{"a list", list, historyformat.Options{}, nil},
		{"brownout's format", own, historyformat.Options{Model: historyformat.CASRegister}, nil},
	} {
		judgetest.AssertEqual(t, tt.name, mustCheckHistory(t, tt.file, tt.format, Assumptions{}).Violations[0].Context,
			tt.want)
	}
}

func TestMutexViolationMentionsTheLock(t *testing.T) {
	file := ednOp(0, "acquire", "nil", "nil") + ednOp(0, "acquire", "nil", "nil")
	text := mustCheckHistory(t, file, historyformat.Options{}, Assumptions{}).Violations[0].Text
	if !strings.Contains(text, "the lock") {
		t.Errorf("%q does not mention the lock", text)
	}
}

func TestNegativeBalanceIsAViolationByDefault(t *testing.T) {
	file := ednOp(0, "read", "nil", "{0 5 1 5}") + ednOp(0, "read", "nil", "{0 -1 1 11}")
	format := historyformat.Options{Model: historyformat.Bank}
	judgetest.AssertEqual(t, "by default", ConsistencyVerdict(mustCheckHistory(t, file, format, Assumptions{})),
		run.Violation)
	assume, err := ParseAssumptions([]string{"negative-balances"})
	if err != nil {
		t.Fatal(err)
	}
	judgetest.AssertEqual(t, "assumed", ConsistencyVerdict(mustCheckHistory(t, file, format, assume)), run.Pass)
}

func TestHistoryPassesOnlyIfAllOfItsChecksDo(t *testing.T) {
	const ok = string(checker.OK)
	other := func(v run.Verdict) []run.Check { return []run.Check{{Verdict: v}} }
	for _, tt := range []struct {
		name string
		c    run.Consistency
		want run.Verdict
	}{
		{"linearizable", run.Consistency{Verdict: ok, Checks: other(run.NotChecked)}, run.Pass},
		{"with a reservation", run.Consistency{Verdict: ok, Why: "no reads"}, run.Inconclusive},
		{"undecided", run.Consistency{Verdict: string(checker.Unknown)}, run.Inconclusive},
		{"another check is undecided", run.Consistency{Verdict: ok, Checks: other(run.Inconclusive)}, run.Inconclusive},
		{"another check is violated", run.Consistency{Checks: other(run.Violation)}, run.Violation},
		{"not linearizable", run.Consistency{Verdict: string(checker.Illegal)}, run.Violation},
	} {
		judgetest.AssertEqual(t, tt.name, ConsistencyVerdict(tt.c), tt.want)
	}
}

func TestReadsOfOldEtcdRevisionsAreCounted(t *testing.T) {
	const file = `{"ClientId":1,"Input":{"Type":"range","Range":{"Start":"a","Revision":1}},"Call":1,` +
		`"Output":{"Range":{"KVs":[],"Count":0},"Revision":9},"Return":2}`
	c := mustCheckHistory(t, file, historyformat.Options{Format: historyformat.Etcd}, Assumptions{})
	judgetest.AssertEqual(t, "old reads", c.OldReads, 1)
}

func TestVerdictOfARegisterIsTheSameInAllOfJepsensFormats(t *testing.T) {
	formats := []string{
		"{:process 0 :type :%s :f :%s :value %s}\n",
		`{"process":0,"type":%q,"f":%q,"value":%s}` + "\n",
		"0\t:%s\t:%s\t%s\n",
	}
	for _, tt := range []struct {
		ops               string
		assume            Assumptions
		initial, conflict string
	}{
		{"ok read 0; ok write 5; ok read 5; fail write 0", Assumptions{}, "0", ""},
		{"ok read nil; ok write 0; ok read 0", Assumptions{}, "nil", ""},
		{"info cas [nil,1]; ok read 1", Assumptions{}, "nil", ""},
		{"info cas [0,1]; ok read 1", Assumptions{}, "0", ""},
		{"ok read nil; ok read 0", Assumptions{}, "nil", "phantom value"},
		{"ok read 7; fail write 7", Assumptions{}, "nil", "phantom value"},
		{"fail write 7; ok read 7; fail write 7", Assumptions{}, "nil", "aborted write observed"},
		{"ok write 1; ok read nil; ok read 1", Assumptions{}, "nil", "stale read"},
		{"ok write 1; ok read nil; ok read 1", Assumptions{UnrecordedReads: true}, "0", ""},
		{"ok write 1; fail cas [1,2]", Assumptions{}, "0", ""},
		{"fail cas [0,2]; ok write 1", Assumptions{CASMismatches: true}, "nil", ""},
	} {
		for _, format := range formats {
			file := ""
			for op := range strings.SplitSeq(tt.ops, "; ") {
				words := strings.Fields(op)
				file += fmt.Sprintf(format, "invoke", words[1], words[2]) + fmt.Sprintf(format, words[0], words[1], words[2])
			}
			if strings.HasPrefix(file, `{"`) {
				file = strings.ReplaceAll(file, "nil", "null")
			}

			c := mustCheckHistory(t, file, historyformat.Options{}, tt.assume)
			conflict := ""
			if len(c.Violations) > 0 {
				conflict = c.Violations[0].Label
			}
			judgetest.AssertEqual(t, c.Format+": "+tt.ops, []string{c.InitialValue, conflict},
				[]string{tt.initial, tt.conflict})
		}
	}
}

func TestConventionsOfRegisterTestsCanBeAssumed(t *testing.T) {
	got, err := ParseAssumptions([]string{"unrecorded-reads", "cas-mismatches"})
	if want := (Assumptions{UnrecordedReads: true, CASMismatches: true}); got != want || err != nil {
		t.Errorf("%+v, %v; want %+v", got, err, want)
	}
}
