package checker

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// startingFrom returns a history whose operation 1 stands for the key's initial value v.
func startingFrom(v string) *testHistory { return newTestHistory().put(v, -2, -1).byClient(-1, "") }

// deleteToAbsent adds a delete that writes no tombstone.
func (h *testHistory) deleteToAbsent(call, ret int64) *testHistory {
	return h.add(history.Delete, call, ret, noValue)
}

// keyInCallOrder returns the only key of a history, with its operations sorted by call time.
func keyInCallOrder(h *testHistory) *keyHistory {
	k := &splitByKey(h.ops)[0]
	sortOps(k.ops)
	return k
}

// finderWithVersions returns a conflictFinder that is ready to run any single rule on the only key of a history.
func finderWithVersions(h *testHistory) *conflictFinder {
	k := keyInCallOrder(h)
	ops, values, _, _ := pruneUnknownWrites(k.ops)
	f := &conflictFinder{
		keyHist: k, ops: ops, values: values, shouldStop: func() bool { return false },
		versionByWriter: map[*op]*keyVersion{}, conflictIndex: map[*op]int{}, lostWrites: map[int64]bool{},
	}
	f.buildVersions()
	f.markLostWrites()
	return f
}

// opWithID returns the finder's operation with the given ID, or nil.
func (f *conflictFinder) opWithID(id int64) *op {
	for i := range f.ops {
		if f.ops[i].ID == id {
			return &f.ops[i]
		}
	}
	return nil
}

// withTinyNames replaces the name of each operation in a message by its kind and its ID, such as get#3.
func (h *testHistory) withTinyNames(text string) string {
	for i := range h.ops {
		if o := (&op{Op: &h.ops[i]}); o.Client >= 0 {
			text = strings.ReplaceAll(text, messageFormatter{}.opName(o), fmt.Sprintf("%s#%d", o.Kind, o.ID))
		}
	}
	return text
}

// conflictHeading returns a conflict's label, operations and time in ms, such as "stale read [1 2 3] at 5".
func conflictHeading(c Conflict) string {
	heading := fmt.Sprintf("%s %v at %d", c.Label, c.Ops, c.At/1e6)
	if c.Overtaken != nil {
		heading += fmt.Sprintf(", %d missed %d", c.Overtaken.Op, c.Overtaken.Write)
	}
	return heading
}

// A ruleCase is a history with the lines that describe its conflicts. No lines mean no conflict.
type ruleCase struct {
	name string
	hist *testHistory
	want []string
}

// checkRuleHeadings runs a rule on each case, and compares the heading of each conflict.
func checkRuleHeadings(t *testing.T, rule func(*conflictFinder), cases []ruleCase) {
	t.Helper()
	checkRuleLines(t, rule, cases, func(c Conflict) []string { return []string{conflictHeading(c)} })
}

// checkRuleMessages runs a rule on each case, and compares the heading, the text and the arrows of each conflict.
func checkRuleMessages(t *testing.T, rule func(*conflictFinder), cases []ruleCase) {
	t.Helper()
	checkRuleLines(t, rule, cases, func(c Conflict) []string {
		return append([]string{conflictHeading(c), c.Text}, c.Arrows...)
	})
}

func checkRuleLines(t *testing.T, rule func(*conflictFinder), cases []ruleCase, lines func(Conflict) []string) {
	t.Helper()
	for _, tt := range cases {
		f := finderWithVersions(tt.hist)
		rule(f)
		var got []string
		for _, c := range f.conflicts {
			for _, line := range lines(c) {
				got = append(got, tt.hist.withTinyNames(line))
			}
		}
		if !cmp.Equal(got, tt.want) {
			t.Errorf("%s: got\n%s\nwant\n%s", tt.name, strings.Join(got, "\n"), strings.Join(tt.want, "\n"))
		}
		if len(got) > 0 && referenceCheckByTime(tt.hist.ops) {
			t.Errorf("%s: a conflict was reported in a linearizable history", tt.name)
		}
	}
}

func TestReadOfAPhantomAbortedOrDuplicatedValueIsExplained(t *testing.T) {
	h := newTestHistory
	checkRuleMessages(t, (*conflictFinder).findImpossibleValues, []ruleCase{
		{"absent although the key had an initial value", startingFrom("s").get("-", 0, 1), []string{
			"phantom value [2] at 1",
			`get#2 found absent, but the initial value was "s", and no operation had replaced it`,
		}},
		{"failed append is empty", h().append("a", 0, 1).append("", 2, 3).asFailed().get("z", 4, 5), []string{
			"phantom value [3] at 5", `get#3 found "z", which no operation wrote`,
		}},
		{"failed put of an empty value", h().put("", 2, 3).asFailed().get("", 4, 5), []string{
			"aborted write observed [1 2] at 5", `get#2 found "", the value of put#1, which was reported as failed`,
		}},
		{"value of a rejected cas", h().cas("x", "b", "-", 2, 3).get("b", 4, 5), []string{
			"aborted write observed [1 2] at 5",
			`get#2 found "b", the value of cas#1, which was reported as not swapped`,
		}},
		{"element three times", h().append("a", 0, 1).get("aaa", 4, 5), []string{
			"double apply [1 2] at 5", `get#2 found "a" twice, which was written once, by append#1`,
		}},
		{"reversed appends", h().append("a", 0, 1).append("b", 2, 3).append("c", 4, 5).get("cba", 6, 7), []string{
			"reordered appends [2 3 4] at 7",
			`get#4 found "cba", where "c" of append#3 comes before "b" of append#2, ` +
				"although the latter had returned before the former was called",
		}},
	})
	checkRuleHeadings(t, (*conflictFinder).findImpossibleValues, []ruleCase{
		{"initial value is read", startingFrom("s").get("s", 0, 1), nil},
		{"initial value is deleted", startingFrom("s").deleteToAbsent(0, 1).get("-", 2, 3), nil},
		{"absent without an initial value", h().put("a", 0, 5).byClient(0, "").get("-", 2, 3), nil},
		{
			"two reads miss the initial value", startingFrom("s").get("-", 0, 1).get("-", 2, 3),
			[]string{"phantom value [2] at 1", "phantom value [3] at 3"},
		},
		{
			"the first of two failed puts is cited for each read",
			h().deleteToAbsent(0, 1).asFailed().put("b", 0, 1).asFailed().put("b", 2, 3).asFailed().
				get("b", 4, 5).get("b", 6, 7),
			[]string{"aborted write observed [2 4] at 5", "aborted write observed [2 5] at 7"},
		},
		{
			"two failed appends on top of a cas",
			h().cas("-", "a", "-", 0, 1).append("b", 2, 3).asFailed().append("c", 2, 3).asFailed().get("abc", 4, 5),
			[]string{"aborted write observed [2 4] at 5"},
		},
		{"element twice", h().append("a", 0, 1).get("aa", 4, 5), []string{"double apply [1 2] at 5"}},
		{"element appended twice", h().append("a", 0, 1).append("a", 2, 3).get("aa", 4, 5), nil},
		{"value with two parses", h().append("a", 0, 9).append("aa", 0, 1).get("aa", 4, 5), nil},
		{"reversed appends that touch", h().append("a", 0, 2).append("b", 2, 3).get("ba", 4, 5), nil},
		{
			"first element has two writers",
			h().append("a", 0, 1).append("b", 2, 3).append("b", 0, 3).get("ba", 4, 5), nil,
		},
		{
			"second element has two writers",
			h().append("a", 0, 1).append("b", 2, 3).append("a", 4, 5).get("aba", 6, 7), nil,
		},
		{
			"reversed append has an unknown outcome",
			h().append("a", 0, 1).asUnknown().get("a", 1, 2).append("b", 3, 4).get("ba", 5, 6), nil,
		},
		{
			"reversal after an ordered pair", h().put("x", 0, 1).append("a", 2, 3).append("b", 4, 5).get("xba", 6, 7),
			[]string{"reordered appends [2 3 4] at 7"},
		},
	})
}

// The rule applies only if exactly one write can have produced the value.
func TestReadThatPrecedesItsWriteIsAViolation(t *testing.T) {
	h := newTestHistory
	checkRuleMessages(t, (*conflictFinder).findFutureReads, []ruleCase{
		{"one conflict for two late elements", h().get("ab", 0, 1).append("a", 2, 3).append("b", 4, 5), []string{
			"read from the future [1 2] at 2", `get#1 found "a" before it was written by append#2`,
		}},
		{"after an unwritten value", h().put("x", 0, 1).get("z", 1, 2).get("a", 2, 3).put("a", 4, 5), []string{
			"read from the future [3 4] at 4", `get#3 found "a" before it was written by put#4`,
		}},
		{"write is called as the read returns", h().get("a", 0, 2).put("a", 2, 3), nil},
		{"value has two writers", h().get("a", 0, 1).put("a", 0, 3).put("a", 2, 3), nil},
		{"value has two parses", h().append("ab", 0, 1).get("ab", 2, 3).append("a", 4, 5).append("b", 6, 7), nil},
	})
}

func TestAppendSeenAtTwoPositionsIsAViolation(t *testing.T) {
	// The read that returned first is cited first, whichever version is older.
	reads := func(first, second int64) *testHistory {
		return newTestHistory().put("x", 0, 9).append("a", 1, 9).get("a", 2, first).get("xa", 3, second)
	}
	checkRuleMessages(t, (*conflictFinder).findAppendsInTwoPlaces, []ruleCase{
		{"reads return together", reads(5, 5), []string{
			"append in two places [1 2 3 4] at 5",
			`append#2 of "a" ran once, but get#3 found "a", where it follows the absent key, ` +
				`and get#4 found "xa", where it follows "x" of operation 1`,
			`operation 2 directly after the absent key: get#3, which found "a"`,
			`operation 2 directly after "x" of operation 1: get#4, which found "xa"`,
		}},
		{"read of the newer version returns first", reads(6, 5), []string{
			"append in two places [1 2 3 4] at 6",
			`append#2 of "a" ran once, but get#4 found "xa", where it follows "x" of operation 1, ` +
				`and get#3 found "a", where it follows the absent key`,
			`operation 2 directly after "x" of operation 1: get#4, which found "xa"`,
			`operation 2 directly after the absent key: get#3, which found "a"`,
		}},
	})
	checkRuleHeadings(t, (*conflictFinder).findAppendsInTwoPlaces, []ruleCase{
		{
			"both versions have other successors",
			reads(5, 6).cas("-", "c", "-", 0, 1).append("b", 0, 9).get("xb", 2, 4),
			[]string{"append in two places [1 2 3 4] at 6"},
		},
	})
}

func TestTwoUpdatesOfTheSameValueAreReportedAsALostUpdate(t *testing.T) {
	h := newTestHistory
	checkRuleMessages(t, (*conflictFinder).findDoubleSuccessors, []ruleCase{
		{"initial value", startingFrom("s").cas("s", "a", "s", 0, 5).cas("s", "b", "s", 1, 4), []string{
			"lost update [1 2 3] at 5",
			`cas#2 and cas#3 both took effect on the same version, "s", the initial value`,
			`operation 2 directly after "s", the initial value: it is a cas that swapped "s"`,
			`operation 3 directly after "s", the initial value: it is a cas that swapped "s"`,
		}},
		{"swap and then append", h().cas("-", "a", "-", 0, 5).append("b", 1, 6).get("b", 2, 7), []string{
			"lost update [1 2 3] at 6",
			"cas#1 and append#2 both took effect on the same version, the absent key",
			"operation 1 directly after the absent key: it is a cas that swapped absent",
			`operation 2 directly after the absent key: get#3, which found "b"`,
		}},
	})
	checkRuleHeadings(t, (*conflictFinder).findDoubleSuccessors, []ruleCase{
		{
			"append and then swap", h().append("b", 0, 6).get("b", 1, 7).cas("-", "a", "-", 2, 5),
			[]string{"lost update [1 2 3] at 6"},
		},
		{
			"second append is called after the first returned",
			h().append("a", 0, 1).get("a", 1, 2).append("b", 3, 4).get("b", 5, 6),
			[]string{"lost append [1 2 3 4] at 4"},
		},
		{
			"swaps with unknown outcomes are proven by reads",
			h().cas("-", "a", "-", 0, 1).asUnknown().cas("-", "b", "-", 1, 2).asUnknown().get("a", 3, 4).get("b", 5, 6),
			[]string{"lost update [1 2 3 4] at 6"},
		},
		{
			"three swaps", h().cas("-", "a", "-", 0, 5).cas("-", "b", "-", 1, 6).cas("-", "c", "-", 2, 7),
			[]string{"lost update [1 2] at 6", "lost update [1 3] at 7"},
		},
	})
}

func TestContradictoryOrderOfTwoWritesIsAViolation(t *testing.T) {
	h := newTestHistory
	byClientZero := h().put("a", 0, 1).byClient(0, "").put("b", 2, 3).byClient(0, "")
	checkRuleMessages(t, (*conflictFinder).findConflictingPairs, []ruleCase{
		{"overwritten value", byClientZero.get("a", 5, 6).get("b", 7, 8), []string{
			"stale read [1 2 3] at 6, 3 missed 2",
			`get#3 found "a" at least 2ms after put#2 of "b" had been acknowledged; the older value's write (op 1) ` +
				`had returned at 0.001000 s, so that value was visible before put#2 of "b" was called`,
			`"a" of operation 1 before "b" of operation 2: the older value's write (op 1) ` +
				`had returned at 0.001000 s, so that value was visible before put#2 of "b" was called`,
			`"b" of operation 2 before "a" of operation 1: ` +
				"operation 2 returned at 0.003000 s, before operation 3 was called at 0.005000 s",
		}},
		{"absent after the initial value", startingFrom("s").get("-", 1, 2).get("s", 3, 4), []string{
			"stale read [1 2] at 2",
			`get#2 found absent at least 2ms after the initial state of "s" had been acknowledged; ` +
				`the absent key was visible before the initial state of "s" was called`,
			`the absent key before "s", the initial value: ` +
				`the absent key was visible before the initial state of "s" was called`,
			`"s", the initial value before the absent key: ` +
				"operation 1 returned at -0.001000 s, before operation 2 was called at 0.001000 s",
		}},
		{"initial value after a delete", startingFrom("s").deleteToAbsent(1, 2).get("s", 3, 4).get("-", 5, 6), []string{
			"stale read [1 2 3] at 4, 3 missed 2",
			`get#3 found "s" at least 1ms after delete#2 had been acknowledged; ` +
				"that was the initial value, so it was visible before delete#2 was called",
			`"s", the initial value before the deletion by operation 2: ` +
				"that was the initial value, so it was visible before delete#2 was called",
			`the deletion by operation 2 before "s", the initial value: ` +
				"operation 2 returned at 0.002000 s, before operation 3 was called at 0.003000 s",
		}},
		{"alternating reads", h().put("a", 0, 9).put("b", 0, 9).get("a", 1, 2).get("b", 3, 4).get("a", 5, 6), []string{
			"non-monotonic read [1 2 3 4 5] at 6",
			`get#5 found "a" at least 1ms after get#4 had found "b"; get#4 found "b" at least 1ms after get#3 had ` +
				`found "a"; the two writes overlap, so either read may be the stale one`,
			`"a" of operation 1 before "b" of operation 2: ` +
				"operation 3 returned at 0.002000 s, before operation 4 was called at 0.003000 s",
			`"b" of operation 2 before "a" of operation 1: ` +
				"operation 4 returned at 0.004000 s, before operation 5 was called at 0.005000 s",
		}},
		{"put follows its read and another put", h().get("a", 0, 1).put("b", 2, 3).put("a", 4, 5), []string{
			"read from the future [1 2 3] at 5, 3 missed 2",
			`put#3 wrote "a" at least 1ms after put#2 of "b" had been acknowledged; op 1 had read the older value ` +
				`and returned at 0.001000 s, so that value was visible before put#2 of "b" was called`,
			`"a" of operation 3 before "b" of operation 2: op 1 had read the older value ` +
				`and returned at 0.001000 s, so that value was visible before put#2 of "b" was called`,
			`"b" of operation 2 before "a" of operation 3: ` +
				"operation 2 returned at 0.003000 s, before operation 3 was called at 0.004000 s",
		}},
	})
}

// Two versions conflict only if an operation of each returned strictly before an operation of the other was called.
func TestEqualTimestampsDoNotProveAnOrderOfWrites(t *testing.T) {
	h := newTestHistory
	checkRuleHeadings(t, (*conflictFinder).findConflictingPairs, []ruleCase{
		{"second put is called as the first returns", h().put("a", 0, 2).put("b", 2, 3).get("a", 4, 5), nil},
		{"read is called as the second put returns", h().put("a", 0, 1).put("b", 2, 4).get("a", 4, 5), nil},
		{"the same, and both are read", h().put("a", 0, 1).put("b", 2, 4).get("a", 4, 5).get("b", 6, 7), nil},
		{"instant put as the first returns", h().put("a", 0, 2).put("b", 2, 2).get("a", 4, 5), nil},
		{"puts return together", h().put("a", 0, 2).put("b", 1, 2).get("b", 2, 3).get("a", 4, 5), nil},
		{
			"long-lived version spans two others",
			h().put("a", 0, 1).put("b", 2, 3).get("b", 4, 5).put("c", 6, 7).get("c", 8, 9).put("d", 10, 11).
				get("a", 12, 13).get("d", 14, 15),
			[]string{"stale read [1 2 7] at 13, 7 missed 2"},
		},
		{
			"second version outlives the first",
			h().put("a", 0, 1).get("a", 2, 3).put("b", 4, 5).put("c", 6, 7).get("b", 8, 9).get("c", 10, 11),
			[]string{"stale read [3 4 5] at 9, 5 missed 4"},
		},
		{
			"each later version is missed by another read",
			h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5).get("b", 5, 6).put("c", 7, 8).get("a", 9, 10).
				get("c", 11, 12),
			[]string{"stale read [1 2 3] at 5, 3 missed 2", "stale read [1 5 6] at 10, 6 missed 5"},
		},
		{
			"versions become visible in reverse call order",
			h().put("a", 0, 9).put("b", 1, 2).get("b", 3, 4).get("a", 10, 11), nil,
		},
		{
			"either read of two concurrent puts may be the stale one",
			h().put("a", 0, 1).put("b", 0, 2).get("a", 3, 4).get("b", 5, 6),
			[]string{"stale read [1 2 3 4] at 6"},
		},
		{
			"reads of two concurrent puts are called together",
			h().put("a", 0, 1).put("b", 0, 2).get("a", 3, 4).get("b", 3, 6),
			[]string{"stale read [1 2 3 4] at 6"},
		},
		{
			"second put is called as the first returns, and both are read",
			h().put("a", 0, 2).put("b", 2, 3).get("b", 4, 9).get("a", 5, 6),
			[]string{"stale read [1 2 3 4] at 9"},
		},
		{
			"older put returns as the newer is called, but was read before",
			h().put("a", 0, 3).get("a", 1, 2).put("b", 3, 4).get("a", 5, 6).get("b", 7, 8),
			[]string{"stale read [1 2 3 4] at 6, 4 missed 3"},
		},
		{
			"read is cited instead of an older put with unknown outcome",
			h().put("a", 0, 1).asUnknown().get("a", 1, 2).put("b", 3, 4).get("a", 5, 6).get("b", 7, 8),
			[]string{"stale read [1 2 3 4] at 6, 4 missed 3"},
		},
		{
			"read includes the newer write",
			h().append("b", 0, 1).append("a", 2, 3).get("ab", 4, 5), nil,
		},
		{
			"shorter explanation replaces a longer one",
			h().put("a", 0, 1).put("b", 2, 20).get("b", 3, 4).put("c", 5, 6).get("a", 7, 8).put("d", 30, 31),
			[]string{"stale read [1 4 5] at 8, 5 missed 4"},
		},
		{
			"shorter explanation of an absent key replaces a longer one",
			h().put("b", 0, 20).get("b", 1, 2).put("c", 3, 4).get("-", 5, 6).put("d", 30, 31),
			[]string{"stale read [3 4] at 6, 4 missed 3"},
		},
		{
			"explanation of the same length does not replace the first",
			h().put("a", 0, 9).get("a", 1, 2).put("b", 3, 4).put("c", 5, 6).get("a", 10, 11),
			[]string{"stale read [1 2 3 5] at 11, 5 missed 3"},
		},
		{
			"longer explanation does not replace a shorter one",
			h().put("a", 0, 1).put("c", 2, 3).put("b", 4, 20).get("b", 5, 6).get("a", 7, 8),
			[]string{"stale read [1 2 5] at 8, 5 missed 2"},
		},
	})
}

// In each case, a cas or an append is known to have been applied directly to the value that is read later.
func TestReadOfAReplacedValueIsAViolation(t *testing.T) {
	h := newTestHistory
	checkRuleHeadings(t, (*conflictFinder).findReadsOfReplacedVersions, []ruleCase{
		{
			"swap", h().put("a", 0, 9).cas("a", "b", "a", 1, 2).get("a", 3, 4).get("b", 5, 6),
			[]string{"stale read [1 2 3] at 4, 3 missed 2"},
		},
		{"read is called as the swap returns", h().put("a", 0, 9).cas("a", "b", "a", 1, 3).get("a", 3, 4), nil},
		{"only the write is late", h().cas("a", "b", "a", 1, 2).put("a", 3, 4), nil},
		{"only the swap itself is late", h().put("a", 0, 1).get("b", 2, 3).cas("a", "b", "a", 4, 5), nil},
		{
			"read of an append with unknown outcome",
			h().append("a", 0, 1).asUnknown().get("a", 2, 3).get("-", 4, 5),
			[]string{"non-monotonic read [1 2 3] at 5"},
		},
		{
			"second of two successors is missed",
			h().cas("-", "a", "-", 0, 9).cas("-", "b", "-", 1, 2).get("-", 3, 4).get("b", 5, 6),
			[]string{"stale read [2 3] at 4, 3 missed 2"},
		},
	})
}

// A list must contain every write that was acknowledged between the write of its base value and the read.
func TestReadOfAListWithoutAnAcknowledgedAppendIsAViolation(t *testing.T) {
	h := newTestHistory
	checkRuleMessages(t, (*conflictFinder).findMissingWrites, []ruleCase{
		{"list without a base", h().append("a", 0, 1).append("b", 2, 3).append("c", 2, 3).get("a", 4, 5), []string{
			"stale read [2 4] at 5",
			`get#4 found "a", which lacks "b" of append#2, ` +
				"although that write completed after the base value was written and before the read",
			"operation 2 after the base value: the base value is the absent key, " +
				"and operation 2 was called at 0.002000 s",
			"operation 2 before operation 4: it returned at 0.003000 s, and the other was called at 0.004000 s",
		}},
		{
			"base and missing write have unknown outcomes",
			h().put("x", 0, 1).asUnknown().get("x", 1, 2).append("a", 3, 4).asUnknown().get("xa", 4, 5).
				append("b", 6, 7).get("xb", 8, 9),
			[]string{
				"stale read [2 3 4 6] at 9",
				`get#6 found "xb", which lacks "a" of append#3, ` +
					"although that write completed after the base value was written and before the read",
				`operation 3 after the base value: the base value is "x", written no later than 0.002000 s, ` +
					"and operation 3 was called at 0.003000 s",
				"operation 3 before operation 6: operation 4, which found it, returned at 0.005000 s, " +
					"and the other was called at 0.008000 s",
			},
		},
	})
	based := func() *testHistory { return h().put("x", 0, 2).append("a", 3, 4) }
	checkRuleHeadings(t, (*conflictFinder).findMissingWrites, []ruleCase{
		{"append is missing", based().append("b", 3, 5).get("xa", 6, 7), []string{"stale read [3 4] at 7"}},
		{"append is called as the base returns", based().append("b", 2, 5).get("xa", 6, 7), nil},
		{"append returns as the read is called", based().append("b", 3, 6).get("xa", 6, 7), nil},
		{"value has no elements", based().get("x", 6, 7), nil},
		{"delete is missing", based().deleteToAbsent(3, 5).get("xa", 6, 7), []string{"stale read [3 4] at 7"}},
		{"base has two writers", based().put("x", 5, 6).append("b", 7, 8).get("xb", 9, 10), nil},
		{"delete may be the base", h().append("a", 0, 1).deleteToAbsent(2, 3).append("b", 4, 5).get("b", 6, 7), nil},
		{"value has two parses", h().append("a", 0, 9).append("aa", 0, 9).append("b", 0, 1).get("aa", 2, 3), nil},
		{
			"missing append precedes the first element", h().append("b", 0, 1).append("a", 2, 3).get("a", 4, 5),
			[]string{"lost append [1 3] at 5"},
		},
		{
			"missing append was only read before its call",
			h().get("a", 0, 1).append("a", 3, 4).asUnknown().append("b", 5, 6).get("b", 7, 8), nil,
		},
		{
			"the last of three reads of a value counts",
			based().append("b", 3, 5).get("-", 0, 1).get("x", 2, 3).get("xa", 4, 5).get("xa", 6, 7).get("xa", 6, 8),
			[]string{"stale read [3 7] at 7"},
		},
		{
			"final read proves the loss", based().append("b", 3, 5).get("xa", 6, 7).inFinalPhase(),
			[]string{"lost append [3 4] at 7"},
		},
		{
			"later append proves the loss", based().append("b", 5, 6).get("xb", 7, 8),
			[]string{"lost append [2 4] at 8"},
		},
		{
			"other append is called as the missing one returns", based().append("b", 4, 6).get("xb", 7, 8),
			[]string{"stale read [2 4] at 8"},
		},
	})
}
