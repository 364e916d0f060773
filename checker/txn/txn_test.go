package txn

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"brownout/checker"
	"brownout/internal/history"
)

// parseScript parses transactions such as "x+1 y=1,2 fail", where x+1 is an append and y=1,2 a read. Transactions
// separated by "|" are concurrent, and ";" waits for all earlier ones.
func parseScript(text string) (all []Transaction) {
	for round, group := range strings.Split(text, ";") {
		for one := range strings.SplitSeq(group, "|") {
			t := Transaction{ID: int64(len(all) + 1), Call: int64(10 * round), Return: int64(10*round + 5), Outcome: "ok"}
			for word := range strings.FieldsSeq(one) {
				var values []int64
				// Unmarshal fails for a word that is not a step. Such a word has no values, so the error is ignored.
				_ = json.Unmarshal([]byte("["+word[2:]+"]"), &values)
				switch {
				case word[1] == '+':
					t.Steps = append(t.Steps, Step{Key: word[:1], Append: true, Value: values[0]})
				case word[1] == '=':
					t.Steps = append(t.Steps, Step{Key: word[:1], List: values})
				case word == "final":
					t.Final = true
				default:
					t.Outcome = checker.Outcome(word)
				}
			}
			all = append(all, t)
		}
	}
	return all
}

// findingAtLevel checks a history at one isolation level, and returns the finding for that level.
func findingAtLevel(t testing.TB, all []Transaction, level Level) checker.Finding {
	t.Helper()
	found, err := Check(t.Context(), all, Options{Levels: []Level{level}})
	if err != nil {
		t.Fatal(err)
	}
	return found[slices.IndexFunc(found, func(f checker.Finding) bool { return f.Name == string(level) })]
}

func TestAnomaliesAreClassifiedCorrectlyAtEachIsolationLevel(t *testing.T) {
	for _, tt := range []struct {
		history, label, code string
		strongest            Level
	}{
		{"x+1 y+1 | x+2 y+2; x=1,2 y=2,1", "dirty write", "G0", NoLevel},
		{"x+1 y+1 unknown | x+2 y+2; x=1,2 y=2,1", "dirty write", "G0", ReadUncommitted},
		{"x+1; x=1,1", "duplicate value", "duplicate-elements", NoLevel},
		{"y+1; x=1", "unwritten value", "garbage-read", NoLevel},
		{"x+1 fail | x=1", "aborted read", "G1a", ReadUncommitted},
		{"x+1 fail | x+2; x=1,2", "aborted read", "G1a", ReadUncommitted},
		{"x+1 x+2 | x=1", "intermediate read", "G1b", ReadUncommitted},
		{"x+1 y=1 | y+1 x=1", "circular information flow", "G1c", ReadUncommitted},
		{"x+1 | x+2; x=1,2 | x=2,1", "incompatible reads", "incompatible-order", ReadUncommitted},
		{"x+1 x=1 | x+2; x=2", "lost update", "incompatible-order", ReadCommitted},
		{"x+1 x=1 | x+2 x=2", "lost update", "incompatible-order", ReadCommitted},
		{"x+1 | x+2; x=1 | x=2", "incompatible reads", "incompatible-order", ReadUncommitted},
		{"x+1 x=1 | x+2; x=2,1", "lost update", "incompatible-order", ReadCommitted},
		{"x+1 x+2; x=2", "appends out of order", "incompatible-order", ReadUncommitted},
		{"x=1 x+1", "read of a later step", "future-read", ReadUncommitted},
		{"x+1 x=", "own write not read", "internal", ReadCommitted},
		{"x= x=1 | x+1", "non-repeatable read", "internal", ReadCommitted},
		{"x= x+1 | x= x+2", "lost update", "G-single", ReadCommitted},
		{"x+1 | x= x+2; x=1,2", "lost update", "G-single", ReadCommitted},
		{"x+1 y+1 | x= y=1", "read skew", "G-single", ReadCommitted},
		{"x+1 y+1 unknown; x= y=1", "read skew", "G-single", ReadCommitted},
		{"x+1 | y+1 | x=1 y= | x= y=1", "long fork", "G-nonadjacent", ReadCommitted},
		{"x= y+1 | y= x+1", "write skew", "G2-item", SnapshotIsolation},
		{"x+1; x+2; x=2,1", "reordered commits", "G0-realtime", Serializable},
		{"x=1; x+1", "read from the future", "G1c-realtime", Serializable},
		{"x+1; y+1; y=1; x=", "stale read", "G-single-realtime", Serializable},
		{"x+1 unknown; x=; x=1", "", "", StrictSerializable},
		{"x= y+1 unknown | y= x+1; x=1 y=1", "", "", StrictSerializable},
		{"x+1 fail; x+1; x=1", "", "", StrictSerializable},
	} {
		for _, level := range history.IsolationLevels {
			f := findingAtLevel(t, parseScript(tt.history), level)
			if (f.Verdict == checker.Illegal) == Implies(tt.strongest, level) {
				t.Errorf("%s at %s: %s: %s", tt.history, level, f.Verdict, f.Why)
			}
			if c := f.Conflicts; c != nil && (c[0].Label != tt.label || c[0].Anomaly != tt.code) {
				t.Errorf("%s at %s: %s; want %s (%s)", tt.history, level, f.Why, tt.label, tt.code)
			}
			if f.Verdict != checker.NotChecked && f.Strongest != string(tt.strongest) {
				t.Errorf("%s: the strongest level is %s, want %s", tt.history, f.Strongest, tt.strongest)
			}
		}
	}
}

// The first three transactions form a cycle that snapshot isolation forbids. Each of them is also in a shorter cycle,
// a write skew with one of the last three, which snapshot isolation allows.
func TestWriteSkewDoesNotHideALongerForbiddenCycle(t *testing.T) {
	const script = "a+1 c+1 p= q+1 | a=1 b+1 r= s+1 | b=1 c= u= v+1 | q= p+1 | s= r+1 | v= u+1"
	f := findingAtLevel(t, parseScript(script), SnapshotIsolation)
	if f.Verdict != checker.Illegal || f.Strongest != string(ReadCommitted) {
		t.Errorf("verdict %s, strongest level %s (%s); want illegal, %s", f.Verdict, f.Strongest, f.Why, ReadCommitted)
	}
}

func TestAnomalyMessageMentionsACommitUndoneByACrash(t *testing.T) {
	for history, want := range map[string]bool{
		"x+1 unknown; x=1; x+2; x=2":   true,
		"x+1 unknown; x=1; x+2; x=2,1": false,
		"x+1 unknown | x+2; x=1 | x=2": false,
		"x+1; x=1; x+2; x=2":           false,
	} {
		f := findingAtLevel(t, parseScript(history), ReadCommitted)
		if f.Verdict != checker.Illegal || strings.Contains(f.Why, "probably saw a commit that a crash") != want {
			t.Errorf("%s: %s", history, f.Why)
		}
	}
}

func TestCheckerInfersTheIsolationLevelOfASimulatedDatabase(t *testing.T) {
	for _, level := range history.IsolationLevels {
		for seed := range uint64(5) {
			opt := Options{Levels: []Level{level}, NeedOverlap: true}
			found, err := Check(t.Context(), simulateHistory(level, seed, 2000, 8, 6), opt)
			if err != nil || found[0].Verdict != checker.OK || found[0].Strongest != string(level) ||
				found[1].Verdict != checker.OK {
				t.Errorf("%s, seed %d: %+v, %v", level, seed, found, err)
			}
		}
	}
}

func TestCheckCountsConflictingTransactionsAndDetectsLostCommits(t *testing.T) {
	for _, tt := range []struct{ history, want string }{
		{"x+1 | x=; x=1 final", "[serializable ok 2 durable ok 1]"},
		{"x+1; x=1; x=1 final", "[serializable not_checked 0 durable ok 1]"},
		{"x+1 | y+1; x=1 y=1 final", "[serializable not_checked 0 durable ok 2]"},
		{"x+1 fail | x+2 unknown; x= final", "[serializable not_checked 0 durable not_checked 0]"},
		{"x+1 | x+2; x=2 final", "[durable illegal 2 serializable ok 2]"},
		{"x+1 | x+2 y+1; x=1,2 final | y= final fail", "[serializable ok 2 durable unknown 1]"},
		{"x+1 y+1 unknown; x=1 final | y=1 final", "[serializable not_checked 0 durable ok 1]"},
		{"x+1 y+1 unknown; x= final | y= final", "[serializable not_checked 0 durable not_checked 0]"},
		{"x+1 y+1 unknown; x=1 final | y= final", "[durable illegal 1 serializable not_checked 0]"},
		{"x+1 y+1 unknown; x=1 final | y= final; y=1 final", "[serializable not_checked 0 durable ok 1]"},
		{"x+1 y+1 unknown; x=1 final", "[serializable not_checked 0 durable unknown 0]"},
		{"x+1 unknown; x=1; x= final", "[durable illegal 1 serializable not_checked 0]"},
		{"x+1 | x= final", "[serializable not_checked 0 durable unknown 0]"},
	} {
		found, err := Check(t.Context(), parseScript(tt.history), Options{NeedOverlap: true})
		var got []any
		for _, f := range found {
			got = append(got, f.Name, f.Verdict, f.Evidence.N)
		}
		if err != nil || fmt.Sprint(got) != tt.want {
			t.Errorf("%s: %v, %v; want %s", tt.history, got, err, tt.want)
		}
	}
}

// At read uncommitted, only a final read proves that a transaction committed. The append has an unknown outcome, and
// the final read lacks it.
func TestDirtyReadDoesNotProveACommit(t *testing.T) {
	for _, tt := range []struct {
		history  string
		level    Level
		wantLoss bool
	}{
		{"x+1 unknown; x=1; x= final", ReadCommitted, true},
		{"x+1 unknown; x=1; x= final", ReadUncommitted, false},
		{"x+1 y+1 unknown; x=1 final | y= final", ReadUncommitted, true},
	} {
		found, err := Check(t.Context(), parseScript(tt.history), Options{Levels: []Level{tt.level}})
		lost := slices.ContainsFunc(found, func(f checker.Finding) bool {
			return f.Name == "durable" && f.Verdict == checker.Illegal
		})
		if err != nil || lost != tt.wantLoss {
			t.Errorf("%s at %s: lost = %t, error %v; want %t", tt.history, tt.level, lost, err, tt.wantLoss)
		}
	}
}

func TestAppendingAValueToAKeyTwiceMakesTheHistoryInvalid(t *testing.T) {
	_, err := Check(t.Context(), parseScript("x+1 unknown; x+1"), Options{})
	if e, ok := errors.AsType[*checker.InvalidError](err); !ok || e.Op != 2 {
		t.Errorf("got %v, want the second transaction to be invalid", err)
	}
}

// writeSkewRing returns n transactions that form a single write skew cycle.
func writeSkewRing(n int) (all []Transaction) {
	for i := range n {
		all = append(all, Transaction{ID: int64(i), Return: 1, Outcome: checker.OutcomeOK, Steps: []Step{
			{Key: strconv.Itoa(i)}, {Key: strconv.Itoa((i + 1) % n), Append: true, Value: 1},
		}})
	}
	return all
}

func TestSmallDependencyCycleIsReportedInPreferenceToALargeOne(t *testing.T) {
	all := writeSkewRing(20000)
	f := findingAtLevel(t, all, Serializable)
	if !strings.Contains(f.Why, "20000 transactions") || len(f.Conflicts[0].Steps) != maxExplainedEdges {
		t.Errorf("alone: %s", f.Why)
	}
	f = findingAtLevel(t, append(all, parseScript("x= y+1 | y= x+1")...), Serializable)
	if len(f.Conflicts[0].Cycle) != 2 {
		t.Errorf("with a small one: %s", f.Why)
	}
}

// operationOf returns a transaction as brownout records it.
func operationOf(t Transaction) checker.Operation {
	var request Request
	var reply Reply
	for _, s := range t.Steps {
		step := RequestStep{Op: "append", Key: s.Key, Value: s.Value}
		if !s.Append {
			step.Op = "read"
			reply.Reads = append(reply.Reads, s.List)
		}
		request.Steps = append(request.Steps, step)
	}
	op := checker.Operation{ID: t.ID, Kind: Transact, Call: t.Call, Return: t.Return, Outcome: t.Outcome, Node: "n1"}
	op.Data, _ = checker.Payload(request, nil)
	if t.Outcome == checker.OutcomeOK {
		op.Data, _ = checker.Payload(request, reply)
	}
	return op
}

func TestMalformedReplyGivesUnknownVerdict(t *testing.T) {
	for _, reply := range []history.Data{"", `{"reads":[]}`, `{"reads":[["a"]]}`, `{"reads":[[],[]]}`} {
		c := New(Options{})
		data := history.Payload(Query, `{"steps":[{"op":"read","key":"x"}]}`, reply)
		c.Add(&checker.Operation{Kind: Query, Outcome: checker.OutcomeOK, Data: data})
		found, err := c.Findings(t.Context(), checker.Options{})
		if err != nil || found[0].Verdict != checker.Unknown || !strings.Contains(found[0].Why, `needs "reads"`) {
			t.Errorf("%s: %+v, %v", reply, found, err)
		}
	}
}

func FuzzScanAgreesWithUnmarshal(f *testing.F) {
	for _, t := range parseScript("x+1 y=1,2 z= x+0 | x+1 | x=") {
		data := string(operationOf(t).Data)
		if !new(payloadDecoder).scanFast(data, true) {
			f.Errorf("the fast path does not take %s", data)
		}
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data string) {
		var fast, slow payloadDecoder
		if !fast.scanFast(data, true) || !json.Valid([]byte(data)) || !utf8.ValidString(data) {
			return
		}
		problem := slow.unmarshal(&checker.Operation{Outcome: checker.OutcomeOK, Data: checker.Data(data)})
		if problem != "" || fmt.Sprint(fast.steps) != fmt.Sprint(slow.steps) {
			t.Errorf("scan: %v; unmarshal: %v %s", fast.steps, slow.steps, problem)
		}
	})
}

// benchmarkThroughput reports the transactions checked per second, and the bytes allocated per transaction, which are
// an upper bound on the peak memory.
func benchmarkThroughput(b *testing.B, n int, check func()) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)
	for b.Loop() {
		check()
	}
	runtime.ReadMemStats(&after)
	b.ReportMetric(float64(n*b.N)/b.Elapsed().Seconds(), "txn/s")
	b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/float64(n*b.N), "B/txn")
}

func BenchmarkCheck(b *testing.B) {
	for _, n := range []int{100_000, 1_000_000} {
		for _, level := range []Level{StrictSerializable, ReadCommitted} {
			b.Run(fmt.Sprint(level, "/", n), func(b *testing.B) {
				all := simulateHistory(level, 1, n, 10, 100)
				benchmarkThroughput(b, n, func() { findingAtLevel(b, all, StrictSerializable) })
			})
		}
		b.Run(fmt.Sprint("one cycle/", n), func(b *testing.B) {
			all := writeSkewRing(n)
			benchmarkThroughput(b, n, func() { findingAtLevel(b, all, StrictSerializable) })
		})
	}
}

func BenchmarkOperations(b *testing.B) {
	var ops []checker.Operation
	for _, t := range simulateHistory(StrictSerializable, 1, 100_000, 10, 100) {
		ops = append(ops, operationOf(t))
	}
	benchmarkThroughput(b, len(ops), func() {
		c := New(Options{})
		for i := range ops {
			c.Add(&ops[i])
		}
		if found, err := c.Findings(b.Context(), checker.Options{}); err != nil || found[0].Verdict != checker.OK {
			b.Fatal(found, err)
		}
	})
}
