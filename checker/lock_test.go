package checker

import (
	"slices"
	"strings"
	"testing"
)

// With Options.Lock, a conflict must name the clients that acquired or released the lock.
func TestLockViolationMessagesNameTheLockHolders(t *testing.T) {
	begin := func() *testHistory {
		hist := newTestHistory().put("free", -2, -1)
		hist.ops[0].Client, hist.ops[0].ID = -1, 0
		return hist
	}
	for _, tt := range []struct {
		name  string
		hist  *testHistory
		label string
		ops   []int64
		text  string
	}{
		{"clients acquire and release in turn", begin().acquire(1, 0, 1).release(1, 2, 3).acquire(2, 2, 5).release(2, 6, 7), "", nil, ""},
		{
			"two clients hold the lock", begin().acquire(1, 0, 1).acquire(2, 2, 3),
			"lock held twice",
			[]int64{2, 3},
			"client 2's cas (op 3, 0.002000 to 0.003000 s) acquired the lock although it was held: client 1's cas " +
				"(op 2, 0.000000000 to 0.001000 s) had acquired it, with no release since",
		},
		{
			"two clients hold the lock before one releases it", begin().acquire(1, 1, 3).acquire(2, 2, 4).release(1, 5,
				6),
			"lock held twice",
			[]int64{2, 3},
			"client 1's cas",
		},
		{
			"three acquisitions with one release", begin().acquire(1, 1, 7).acquire(4, 2, 4).acquire(2, 3, 8).release(4,
				5, 6),
			"lock held twice",
			[]int64{2, 4},
			"client 2's cas (op 4, 0.003000 to 0.008000 s) acquired the lock although it was held: client 1's cas",
		},
		{
			"two acquisitions after a release with unknown outcome",
			begin().acquire(1, 0, 1).release(1, 2, 3).asUnknown().acquire(2, 4,
				5).acquire(3, 6, 7),
			"lock held twice",
			[]int64{4, 5},
			"client 2's cas",
		},
		{
			"released twice", begin().acquire(1, 0, 1).release(1, 2, 3).release(2, 4, 5),
			"release of a free lock",
			[]int64{2, 3, 4},
			"client 2's cas (op 4, 0.004000 to 0.005000 s) succeeded although the lock was free",
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			res := mustCheck(t, tt.hist.ops, Options{Lock: true})
			if want := referenceCheck(tt.hist.ops); want != (tt.label == "") || (res.Verdict == OK) != want {
				t.Fatalf("Check = %s, porcupine says linearizable = %v", res.Verdict, want)
			}
			if tt.label == "" {
				return
			}
			c := res.Conflicts[0]
			if c.Label != tt.label || !slices.Equal(c.Ops, tt.ops) || !strings.Contains(c.Text, tt.text) {
				t.Errorf("%s %v: %s\nwant %s %v: %s", c.Label, c.Ops, c.Text, tt.label, tt.ops, tt.text)
			}
			if referenceCheck(c.Core) {
				t.Errorf("the core is none:\n%s", formatHistory(c.Core))
			}
		})
	}
}

func (h *testHistory) acquire(client int, call, ret int64) *testHistory {
	return h.cas("free", "held", "free", call, ret).byClient(client, "")
}

func (h *testHistory) release(client int, call, ret int64) *testHistory {
	return h.cas("held", "free", "held", call, ret).byClient(client, "")
}

// The rule compares the acquisitions that have completed with the releases that may have taken effect, and vice versa.
func TestLockCheckDetectsDoubleAcquiresAndReleases(t *testing.T) {
	free := func() *testHistory { return startingFrom("free") }
	held := func() *testHistory { return free().acquire(1, 0, 1) }
	checkRuleHeadings(t, (*conflictFinder).findLockViolation, []ruleCase{
		{"release is called as the acquisition returns", held().acquire(2, 2, 3).release(1, 3, 4), nil},
		{"acquisition is called as the release returns", free().release(1, 0, 1).acquire(2, 1, 2), nil},
		{"initial state is absent", newTestHistory().deleteToAbsent(-2, -1).byClient(-1, ""), nil},
		{"rejected acquisition", held().cas("free", "held", "held", 2, 3), nil},
		{"acquisition with unknown outcome", held().acquire(2, 2, 3).asUnknown().get("held", 4, 5), nil},
		{"cas that expects an absent key", free().cas("-", "held", "-", 0, 1), nil},
		{
			"put by a client does not define the free value",
			held().acquire(2, 2, 3).put("x", 4, 5).byClient(0, ""),
			[]string{"lock held twice [2 3] at 3"},
		},
		{
			"only the first violation is reported", held().acquire(2, 2, 3).acquire(3, 4, 5),
			[]string{"lock held twice [2 3] at 3"},
		},
		{
			"acquisitions that return together are all cited", held().acquire(2, 2, 5).acquire(3, 3, 5),
			[]string{"lock held twice [2 3 4] at 5"},
		},
		{
			"acquisitions return in reverse order", free().acquire(1, 0, 9).acquire(2, 1, 2),
			[]string{"lock held twice [2 3] at 9"},
		},
		{
			"holder that released at once is not cited", held().release(1, 1, 2).acquire(2, 3, 4).acquire(3, 5, 6),
			[]string{"lock held twice [4 5] at 6"},
		},
		{
			"holder acquired again after its release", held().release(1, 2, 3).acquire(1, 4, 5).acquire(2, 6, 7),
			[]string{"lock held twice [4 5] at 7"},
		},
		{"holder acquires twice", held().acquire(1, 2, 3), []string{"lock held twice [2 3] at 3"}},
		{
			"no holder can be named", free().acquire(1, 0, 1).acquire(1, 2, 5).release(1, 5, 6).acquire(2, 3, 5), nil,
		},
		{
			"only the first release of a free lock is reported", free().release(1, 0, 1).release(2, 2, 3),
			[]string{"release of a free lock [2] at 1"},
		},
	})
	checkRuleMessages(t, (*conflictFinder).findLockViolation, []ruleCase{
		{"holders are named in return order", free().acquire(1, 0, 5).acquire(2, 1, 4).acquire(3, 2, 5), []string{
			"lock held twice [2 3 4] at 5",
			"cas#4 acquired the lock although it was held: cas#3 and cas#2 had acquired it, with no release since",
		}},
	})
}

func TestLockHoldersAreSortedByReturnTime(t *testing.T) {
	f := finderWithVersions(newTestHistory().acquire(1, 0, 9).acquire(2, 1, 8).acquire(3, 2, 7))
	all := []*op{f.opWithID(1), f.opWithID(2), f.opWithID(3)}
	got := f.lockHolders(all, all, func(*op) bool { return true })
	slices.Reverse(all)
	if !slices.Equal(got, all) {
		t.Errorf("holders are %v, want %v", got, all)
	}
}
