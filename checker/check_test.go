package checker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/history"
)

// scaledRounds returns the number of random histories to try: a fraction of n by default, or n times BROWNOUT_ROUNDS if
// that variable is set, as in `make fuzz`.
func scaledRounds(t *testing.T, n int) int {
	if testing.Short() {
		return n / 20
	}
	if s := os.Getenv("BROWNOUT_ROUNDS"); s != "" {
		k, err := strconv.Atoi(s)
		if err != nil {
			t.Fatal(err)
		}
		return n * k
	}
	return n / 10
}

// testSeed returns a fixed seed, or BROWNOUT_TEST_SEED, which `make fuzz` varies.
func testSeed(t *testing.T) uint64 {
	seed := uint64(1)
	if s := os.Getenv("BROWNOUT_TEST_SEED"); s != "" {
		n, err := strconv.ParseUint(s, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		seed = n
	}
	t.Logf("BROWNOUT_TEST_SEED=%d", seed)
	return seed
}

func formatHistory(ops []history.Op) string {
	var b strings.Builder
	for i := range ops {
		b.Write(history.AppendJSON(nil, &ops[i]))
		b.WriteByte('\n')
	}
	return b.String()
}

func mustCheck(t *testing.T, ops []history.Op, opt Options) Result {
	t.Helper()
	res, err := Check(context.Background(), ops, opt)
	if err != nil {
		t.Fatalf("Check: %v\n%s", err, formatHistory(ops))
	}
	return res
}

// verifyConflicts checks that each conflict has a label and a text, that the operations it names exist on its key, and
// that its counterexample (Core) is not linearizable by itself. It passes shrunk counterexamples to
// verifyShrunkConflict.
func verifyConflicts(t *testing.T, ops []history.Op, res Result) {
	t.Helper()
	for _, c := range res.Conflicts {
		if c.Label == "" || c.Text == "" || len(c.Ops) == 0 {
			t.Errorf("conflict without label, text or operations: %+v\n%s", c, formatHistory(ops))
		}
		if c.Label == "not linearizable" || strings.Contains(c.Text, "the only possible value was") {
			verifyShrunkConflict(t, ops, c)
		}
		if referenceCheck(c.Core) {
			t.Errorf("the core of %q is none: %s\nof\n%s", c.Text, formatHistory(c.Core), formatHistory(ops))
		}
		for _, id := range c.Ops {
			if id < 1 || int(id) > len(ops) || ops[id-1].Key != c.Key {
				t.Errorf("conflict names operation %d, which is none of %s\n%s", id, c.Key, formatHistory(ops))
			}
		}
	}
}

// verifyShrunkConflict checks that a shrunk counterexample is not linearizable by itself, and that it still contains
// the write of every value that it reads.
func verifyShrunkConflict(t *testing.T, ops []history.Op, c Conflict) {
	t.Helper()
	if len(ops) > minSegmentOps {
		return // the counterexample may come from the middle of the history, where the key is not absent
	}
	var kept []history.Op
	for _, o := range ops {
		if !slices.Contains(c.Ops, o.ID) {
			continue
		}
		if o.Return > c.At && o.Outcome == history.OK {
			o.Outcome, o.Result, o.Swapped = history.Unknown, nil, false
		}
		kept = append(kept, o)
	}
	if referenceCheck(kept) {
		t.Errorf("the shrunk counterexample %v is linearizable:\n%s", c.Ops, formatHistory(ops))
	}
	for _, o := range kept {
		for _, w := range ops {
			unique := w.Value != nil && strings.HasSuffix(*w.Value, ".")
			// The counterexample ends at c.At, so it need not contain a write that was called later.
			if o.Result != nil && unique && w.Key == o.Key && w.Call < c.At &&
				w.Outcome != history.Fail && strings.Contains(*o.Result, *w.Value) && !slices.Contains(c.Ops, w.ID) {
				t.Errorf("operation %d of the counterexample %v found what %d wrote, which is not in it:\n%s", o.ID,
					c.Ops, w.ID, formatHistory(ops))
			}
		}
	}
}

var randomHistoryConfigs = []struct {
	name   string
	config generatorConfig
}{
	{"registers", generatorConfig{ops: 12, clients: 4, keys: 1, maxDuration: 8, maxPause: 3, unknownRate: 0.15, failRate: 0.1}},
	{"registers with tombstones and appends", generatorConfig{ops: 11, clients: 4, keys: 1, maxDuration: 8, maxPause: 3, unknownRate: 0.2, failRate: 0.1, withAppends: true, withDeletes: true, finalReads: true}},
	{"bare deletes", generatorConfig{ops: 11, clients: 3, keys: 1, maxDuration: 8, maxPause: 3, unknownRate: 0.15, withAppends: true, withDeletes: true, deletesToAbsent: true, finalReads: true}},
	{"two keys with many unknown outcomes", generatorConfig{ops: 14, clients: 4, keys: 2, maxDuration: 6, maxPause: 4, unknownRate: 0.5, withAppends: true, finalReads: true}},
	{"repeated values with ambiguous parses", generatorConfig{ops: 10, clients: 3, keys: 1, maxDuration: 6, maxPause: 3, unknownRate: 0.2, failRate: 0.1, withAppends: true, withDeletes: true, alphabet: []string{"a", "aa", "b", "ab", "ba"}, finalReads: true}},
	{"registers whose values repeat", generatorConfig{ops: 11, clients: 3, keys: 1, maxDuration: 6, maxPause: 3, unknownRate: 0.1, failRate: 0.1, withDeletes: true, deletesToAbsent: true, alphabet: []string{"a", "b", "c", ""}, finalReads: true}},
	{"values that repeat, with empty ones", generatorConfig{ops: 9, clients: 3, keys: 1, maxDuration: 6, maxPause: 3, unknownRate: 0.2, withAppends: true, alphabet: []string{"", "a", "b"}, finalReads: true}},
	{"values that are substrings of each other", generatorConfig{ops: 9, clients: 3, keys: 1, maxDuration: 8, maxPause: 2, unknownRate: 0.3, withAppends: true, withDeletes: true, alphabet: []string{"1", "2", "3", "11", "12", "21", "112", "31", "131", "1112"}}},
	{"long histories with idle periods", generatorConfig{ops: 220, clients: 2, keys: 1, maxDuration: 6, maxPause: 30, unknownRate: 0.01, withAppends: true, withDeletes: true}},
}

// TestCheckAgreesWithPlainPorcupine is the checker's main correctness test. The checker's shortcuts (pruning writes
// with an unknown outcome, splitting a key's history, and rules that find conflicts without a search) must never change
// the verdict.
func TestCheckAgreesWithPlainPorcupine(t *testing.T) {
	seed := testSeed(t)
	for f, fam := range randomHistoryConfigs {
		t.Run(fam.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(f)))
			n, illegal, lost, labels := scaledRounds(t, 3000), 0, 0, map[string]int{}
			if fam.config.ops > 100 {
				n /= 10
			}
			for range n {
				b := noBug
				if rng.IntN(5) < 3 {
					b = allBugs[rng.IntN(len(allBugs))]
				}
				ops, ok := generateHistory(rng, fam.config, b)
				if !ok {
					continue
				}
				want := referenceCheck(ops)
				res := mustCheck(t, ops, Options{Workers: 1})
				if got := res.Verdict == OK; got != want || res.Verdict == Unknown {
					t.Fatalf("Check = %s %v, porcupine alone says linearizable = %v, bug %q\n%s", res.Verdict,
						res.Conflicts, want, b, formatHistory(ops))
				}
				if b == noBug && !want {
					t.Fatalf("the generator made an illegal history without a bug\n%s", formatHistory(ops))
				}
				verifyConflicts(t, ops, res)
				d := Durability(ops)
				if d.Verdict == Lost {
					lost++
				}
				if d.Verdict == Lost && want {
					t.Fatalf("false loss: %+v\n%s", d.Lost, formatHistory(ops))
				}
				if !want {
					illegal++
					labels[res.Conflicts[0].Label]++
				}
			}
			t.Logf("%d histories, %d illegal, %d with lost writes: %v", n, illegal, lost, labels)
			if illegal < n/50 {
				t.Errorf("only %d of %d histories were illegal: the mutations do not bite", illegal, n)
			}
		})
	}
}

func TestCheckFindsEveryInjectedBugInLargeHistories(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	seed := testSeed(t)
	c := generatorConfig{ops: 2000, clients: 8, keys: 4, maxDuration: 900, maxPause: 2000, unknownRate: 0.03, failRate: 0.02, withAppends: true, withDeletes: true, finalReads: true}
	for i, b := range allBugs {
		t.Run(string(b), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, uint64(100+i)))
			// Each bug is found in at least a third of the runs, so maxRuns are enough to find it at least once.
			const maxRuns = 24
			found, labels, runs := 0, map[string]int{}, 0
			for ; runs < scaledRounds(t, 40) || (found == 0 && runs < maxRuns); runs++ {
				ops, ok := generateHistory(rng, c, b)
				if !ok {
					continue
				}
				res := mustCheck(t, ops, Options{Budget: 20 * time.Second})
				verifyConflicts(t, ops, res)
				switch res.Verdict {
				case Illegal:
					found++
					labels[res.Conflicts[0].Label]++
				case Unknown:
					t.Errorf("unknown: %s", res.Why)
				}
			}
			t.Logf("%d of %d runs illegal, labels %v", found, runs, labels)
			if found == 0 {
				t.Errorf("bug never found in %d runs", runs)
			}
		})
	}
}

func TestCheckRaisesNoFalseAlarmOnLargeCorrectHistories(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 7))
	n := scaledRounds(t, 600)
	for range n {
		c := generatorConfig{ops: 300 + rng.IntN(900), clients: 1 + rng.IntN(10), keys: 1 + rng.IntN(4), maxDuration: 1 + rng.Int64N(500), maxPause: rng.Int64N(3000), unknownRate: rng.Float64() * 0.1, failRate: 0.02, withAppends: rng.IntN(2) == 0, withDeletes: rng.IntN(2) == 0, finalReads: true}
		ops, _ := generateHistory(rng, c, noBug)
		res := mustCheck(t, ops, Options{Budget: 10 * time.Second})
		if res.Verdict == Illegal {
			t.Fatalf("false alarm: %+v\n%s", res.Conflicts, formatHistory(ops))
		}
		if d := Durability(ops); d.Verdict == Lost {
			t.Fatalf("false loss: %+v\n%s", d, formatHistory(ops))
		}
	}
}

func TestCheckRejectsMalformedHistories(t *testing.T) {
	put := func(id int64, client int, call, ret int64, out history.Outcome) history.Op {
		return history.Op{ID: id, Client: client, Key: "k", Kind: history.Put, Value: ptr(fmt.Sprint(id)), Outcome: out, Call: call, Return: ret}
	}
	for _, tt := range []struct {
		name string
		ops  []history.Op
		want string
	}{
		{"empty history is valid", nil, ""},
		{"client calls at the instant of its previous return", []history.Op{put(1, 1, 0, 5, history.OK), put(2, 1, 5, 6, history.OK)}, ""},
		{"operations listed out of order", []history.Op{put(2, 1, 5, 6, history.OK), put(1, 1, 0, 5, history.OK)}, ""},
		{"last operation of a client has an unknown outcome", []history.Op{put(1, 1, 0, 5, history.OK), put(2, 1, 5, 6, history.Unknown)}, ""},
		{"unknown outcome counts as last among equal timestamps", []history.Op{put(2, 1, 5, 5, history.Unknown), put(1, 1, 5, 5, history.OK), put(3, 1, 5, 5, history.Fail)}, ""},
		{"two unknown outcomes of one client at equal timestamps", []history.Op{
			put(2, 1, 5, 5, history.Unknown),
			put(1, 1, 5, 5, history.Unknown),
		}, "continues after its operation 2 had an unknown outcome"},
		{
			"duplicate operation ID",
			[]history.Op{put(1, 1, 0, 5, history.OK), put(1, 2, 5, 6, history.OK)},
			"operation 1 (position 2): duplicate id",
		},
		{
			"overlapping operations of one client",
			[]history.Op{put(1, 1, 0, 5, history.OK), put(2, 1, 4, 6, history.OK)},
			"client 1 called it while its operation 1 was in flight",
		},
		{
			"client continues after an unknown outcome",
			[]history.Op{put(1, 1, 0, 5, history.Unknown), put(2, 1, 9, 10, history.OK)},
			"continues after its operation 1 had an unknown outcome",
		},
		{"a return before the call", []history.Op{put(1, 1, 5, 4, history.OK)}, "returned before it was called"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := Check(t.Context(), tt.ops, Options{})
			if (tt.want == "" && err != nil) ||
				(tt.want != "" && (err == nil || !strings.Contains(err.Error(), tt.want))) {
				t.Errorf("Check = %v, want %q", err, tt.want)
			}
		})
	}
}

// The single-pass validator must never accept a history that findInvalidOp rejects. findInvalidOp decides whenever the
// validator rejects a history.
func TestFastValidationNeverAcceptsAHistoryThatFullValidationRejects(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 21))
	ids := []int64{-1, 0, 1, 63, 64, 64*bitmapWordsPerPage - 1, 64 * bitmapWordsPerPage, 64*bitmapWordsPerPage + 1, 1 << 40}
	sure, wrong := 0, 0
	for range scaledRounds(t, 20_000) {
		ops := make([]history.Op, 1+rng.IntN(6))
		now := int64(0)
		for i := range ops {
			now += rng.Int64N(3)
			ops[i] = history.Op{ID: ids[rng.IntN(len(ids))], Client: rng.IntN(4), Outcome: history.OK, Call: now, Return: now + rng.Int64N(4) - rng.Int64N(20)/19}
			if rng.IntN(9) == 0 {
				ops[i].Outcome = history.Unknown
			}
			if rng.IntN(20) == 0 {
				ops[i].Client = -1
			}
		}
		r, kept := newFastValidator(ops), true
		for i := range ops {
			kept = kept && r.acceptAt(i)
		}
		err := findInvalidOp(ops)
		if kept && err != nil {
			t.Fatalf("the quick look keeps what is %v\n%s", err, formatHistory(ops))
		}
		if got := Validate(ops); (got == nil) != (err == nil) {
			t.Fatalf("Validate = %v, the thorough look says %v", got, err)
		}
		if _, _, got := new(Result).validateAndSplit(ops); (got == nil) != (err == nil) {
			t.Fatalf("survey = %v, the thorough look says %v", got, err)
		}
		if kept {
			sure++
		}
		if err != nil {
			wrong++
		}
	}
	if sure < 100 || wrong < 100 {
		t.Errorf("%d kept, %d broken: lopsided", sure, wrong)
	}
}

// The validator must accept histories in the order that generators and recorders produce, without the slow path. It
// must also use little memory for IDs that are far apart.
func TestHistoryValidationAcceptsConsecutiveAndWidelySpacedOperationIDs(t *testing.T) {
	ops, _ := generateHistory(rand.New(rand.NewPCG(1, 1)),
		generatorConfig{ops: 70_000, clients: 50, keys: 3, maxDuration: 100, maxPause: 100, unknownRate: 0.05}, noBug)
	r := newFastValidator(ops)
	for i := range ops {
		if !r.acceptAt(i) {
			t.Fatalf("operation on place %d of what is right needs a second look", i)
		}
	}
	for i := range ops {
		ops[i].ID *= 64 * bitmapWordsPerPage
	}
	r = newFastValidator(ops)
	for i := range ops {
		if !r.acceptAt(i) {
			break
		}
	}
	if maxPages := len(ops)/(4*bitmapWordsPerPage) + 17; len(r.seenIDs) > maxPages {
		t.Errorf("%d pages for %d numbers, want %d at most", len(r.seenIDs), len(ops), maxPages)
	}
	if err := Validate(ops); err != nil {
		t.Errorf("numbers that lie far apart: %v", err)
	}
}

// A result must count the history's operations correctly, and name the engine that decided.
func TestCheckResultReportsOperationCountsAndAlgorithmUsed(t *testing.T) {
	hist := newTestHistory().put("s", -2, -1).byClient(-1, "").put("a", 0, 1).put("u", 2, 3).asUnknown().put("x", 2,
		3).asFailed().get("a", 4, 5).get("a", 4, 5).asUnknown().
		cas("a", "b", "a", 6, 7).cas("z", "c", "b", 8, 9).rejectedCAS("q", 10, 11).del("d", 12, 13).append("+e", 14,
		15).get("d+e", 16, 17)
	hist.ops[1].ID, hist.ops[1].Client = 0, 0
	res := mustCheck(t, hist.ops, Options{})
	if res.Verdict != OK || res.Ops != 11 || res.Keys != 1 {
		t.Errorf("%v of %d operations and %d keys (%s), want ok, 11 and 1", res.Verdict, res.Ops, res.Keys, res.Why)
	}
	if c := res.Counts; c.Reads != 4 || c.Writes != 4 || c.Unknown != 2 || c.Failed != 1 {
		t.Errorf("%+v, want 4 reads, 4 writes, 2 unknown, 1 failed", c)
	}
	for _, tt := range []struct {
		name      string
		hist      *testHistory
		checkedBy CheckedBy
		verdict   Verdict
	}{
		{"unique values", newTestHistory().put("a", 0, 1).get("a", 2, 3), CheckedBy{1, 1}, OK},
		{"unique values with a stale read", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5), CheckedBy{1, 1}, Illegal},
		{"one value written twice", newTestHistory().put("a", 0, 1).put("a", 2, 3).get("a", 4, 5), CheckedBy{1, 1}, OK},
		{"append of an empty value", newTestHistory().append("a", 0, 1).append("", 2, 3).get("a", 4, 5), CheckedBy{1, 0}, OK},
		{"repeated values with a stale read", newTestHistory().put("a", 0, 1).put("a", 2, 3).put("b", 4, 5).put("b", 6, 7).get("a", 8, 9), CheckedBy{1, 1}, Illegal},
		{"one of two keys needs the search", &testHistory{append(newTestHistory().put("a", 0, 1).append("", 2, 3).ops, history.Op{ID: 9, Client: 9, Key: "other", Kind: history.Get, Outcome: history.OK})}, CheckedBy{2, 1}, OK},
	} {
		if res := mustCheck(t, tt.hist.ops, Options{}); res.CheckedBy != tt.checkedBy || res.Verdict != tt.verdict {
			t.Errorf("%s: %v by %+v, want %v by %+v", tt.name, res.Verdict, res.CheckedBy, tt.verdict, tt.checkedBy)
		}
	}
}

func TestCheckReturnsUnknownWithAReasonWhenOutOfTimeOrMemory(t *testing.T) {
	// The values repeat, so that the shortcuts for unique values do not apply, and many operations are concurrent.
	rng := rand.New(rand.NewPCG(1, 1))
	c := generatorConfig{ops: 600, clients: 40, keys: 1, maxDuration: 500, maxPause: 1, alphabet: []string{"a", "b", "c"}, withAppends: false}
	ops, _ := generateHistory(rng, c, noBug)
	for i := range ops { // make the history illegal in a way that only a search can prove
		if ops[i].Kind == history.Get && i > 500 {
			ops[i].Result = ptr("b")
		}
	}
	res := mustCheck(t, ops, Options{Budget: 300 * time.Millisecond})
	if res.Verdict == OK {
		t.Errorf("Check = ok for a history that is not")
	}
	if res.Verdict == Unknown && !strings.Contains(res.Why, "time budget exceeded at 600 operations") {
		t.Errorf("Why = %q, want the reason and the size", res.Why)
	}
	res = mustCheck(t, ops, Options{Budget: time.Minute, Memory: 1})
	if res.Verdict == Unknown && !strings.Contains(res.Why, "out of memory") {
		t.Errorf("Why = %q, want out of memory", res.Why)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Check(ctx, ops, Options{}); err == nil {
		t.Error("Check of an ended context gave a verdict")
	}
}

// This test runs porcupine's search directly, without the faster methods that Check tries first.
func TestLinearizationSearchAppliesCASAppendAndDeleteSemantics(t *testing.T) {
	for _, tt := range []struct {
		name string
		hist *testHistory
		want Verdict
	}{
		{"successful cas returns the current value", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).get("b", 4, 5), OK},
		{"successful cas returns a wrong value", newTestHistory().put("a", 0, 1).add(history.CAS, 2, 3, func(o *history.Op) {
			o.Expect, o.Value, o.Result, o.Swapped = ptr("a"), ptr("b"), ptr("z"), true
		}), Illegal},
		{"no swap on a mismatch", newTestHistory().put("a", 0, 1).cas("z", "b", "a", 2, 3).get("a", 4, 5), OK},
		{"no swap on a match", newTestHistory().put("a", 0, 1).add(history.CAS, 2, 3, func(o *history.Op) {
			o.Expect, o.Value, o.Result = ptr("a"), ptr("b"), ptr("a")
		}), Illegal},
		{"cas with unknown outcome took effect", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).asUnknown().get("b", 4, 5), OK},
		{"cas with unknown outcome did not take effect", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3).asUnknown().get("a", 4, 5), OK},
		{"cas with unknown outcome cannot take effect on a mismatch", newTestHistory().put("a", 0, 1).cas("z", "b", "z", 2, 3).asUnknown().get("b", 4, 5), Illegal},
		{"absent counts as empty for an append", newTestHistory().append("a", 0, 1).get("a", 2, 3), OK},
		{"a bare delete", newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, noValue).get("-", 4, 5), OK},
		{"tombstone is read like a value", newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, func(o *history.Op) { o.Value = ptr("t") }).get("t", 4, 5), OK},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var p segment
			for i := range tt.hist.ops {
				o := op{&tt.hist.ops[i], tt.hist.ops[i].Return}
				if !o.completed() {
					o.ret = timeNever
				}
				p.ops = append(p.ops, o)
			}
			if got, why := searchLinearization(p, newCheckBudget(t.Context(), Options{}.withDefaults())); got != tt.want {
				t.Errorf("search = %s %s, want %s", got, why, tt.want)
			}
		})
	}
}

func processCPUTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// The history has only one linearization, so the search would call it illegal if it wrongly refused a single step.
func TestLinearizationSearchAcceptsALongSequentialHistory(t *testing.T) {
	s := newTestHistory()
	for i := range int64(5000) {
		s.put(fmt.Sprint(i%7), 2*i, 2*i+1)
	}
	if got, why := searchLinearization(segment{ops: splitByKey(s.ops)[0].ops},
		newCheckBudget(t.Context(), Options{}.withDefaults())); got != OK {
		t.Errorf("search = %v, %s", got, why)
	}
}
