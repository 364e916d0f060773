package checker

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"brownout/internal/history"
)

func onlineFindsViolation(ops []history.Op) bool {
	ops = slices.Clone(ops)
	slices.SortStableFunc(ops, func(a, b history.Op) int { return cmp.Compare(a.Return, b.Return) })
	c := NewOnline()
	for i := range ops {
		if _, bad := c.Add(&ops[i]); bad {
			return true
		}
	}
	return false
}

// Every violation that Online reports must also be found by Check on the whole history.
func TestOnlineCheckerRaisesNoFalseAlarmsOnRandomHistories(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 9))
	alarms, missed := 0, 0
	for i := range 4000 {
		c := generatorConfig{ops: 2 + rng.IntN(30), clients: 1 + rng.IntN(5), keys: 1 + rng.IntN(2), maxDuration: 12, maxPause: 6, withDeletes: i%2 == 0, unknownRate: 0.1, failRate: 0.05}
		b := noBug
		if rng.IntN(2) == 0 {
			b = []injectedBug{staleRead, loseWrite, restoreOldValue}[rng.IntN(3)]
		}
		ops, _ := generateHistory(rng, c, b)
		illegal := mustCheck(t, ops, Options{}).Verdict == Illegal
		switch found := onlineFindsViolation(ops); {
		case found && !illegal:
			t.Fatalf("a false alarm: %+v", ops)
		case found:
			alarms++
		case illegal:
			missed++
		}
	}
	if alarms < 200 || missed > alarms {
		t.Errorf("%d found, %d missed", alarms, missed)
	}
	t.Logf("%d found, %d missed", alarms, missed)
}

func TestOnlineCheckerDetectsStaleReadsDuplicateAppendsAndWrongCAS(t *testing.T) {
	for _, tt := range []struct {
		name string
		hist *testHistory
		want bool
	}{
		{"a stale read", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("a", 10, 11), true},
		{"a fresh read", newTestHistory().put("a", 0, 1).put("b", 2, 3).get("b", 10, 11), false},
		{"an old version after an append", newTestHistory().put("v1", 0, 1).append("+a2", 2, 3).get("v1+a2", 4, 5).get("v1", 6, 7), true},
		{"absent after a write", newTestHistory().put("a", 0, 1).get("-", 2, 3), true},
		{"absent after a delete that left a tombstone", newTestHistory().put("a", 0, 1).del("t", 2, 3).get("-", 4, 5), true},
		{"absent after a delete without a tombstone", newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, noValue).get("-", 4, 5), false},
		{"duplicated append", newTestHistory().put("v1", 0, 1).append("+a2", 2, 3).get("v1+a2+a2", 4, 5), true},
		{"element starts with an earlier element", newTestHistory().put("v1", 0, 1).append("+a2", 2, 3).append("+a25", 4, 5).get("v1+a2+a25", 6, 7), false},
		{"element is a prefix of an earlier element", newTestHistory().put("v1", 0, 1).append("+a25", 2, 3).append("+a2", 4, 5).get("v1+a25+a2", 6, 7), false},
		{"a swap on a mismatch", newTestHistory().put("a", 0, 1).add(history.CAS, 2, 3, func(o *history.Op) {
			o.Expect, o.Value, o.Result, o.Swapped = ptr("z"), ptr("b"), ptr("a"), true
		}), true},
		{"a swap on a match", newTestHistory().put("a", 0, 1).cas("a", "b", "a", 2, 3), false},
		{"no swap on a mismatch", newTestHistory().put("a", 0, 1).cas("z", "b", "a", 2, 3), false},
		{"write with unknown outcome is read and then missing", newTestHistory().put("a", 0, 1).put("b", 2, 3).asUnknown().get("b", 4, 5).get("a", 8, 9), true},
	} {
		if got := onlineFindsViolation(tt.hist.ops); got != tt.want {
			t.Errorf("%s: found %v, want %v", tt.name, got, tt.want)
		}
	}
}

// The numbers of remembered versions and buckets must stay within their limits on a long history.
func TestOnlineCheckerEvictsOldVersionsToBoundMemory(t *testing.T) {
	c := NewOnline()
	for i := range int64(2*maxOnlineVersions + 10) {
		v := "v" + string(rune('a'+i%26)) + strconv.FormatInt(i, 10)
		o := history.Op{ID: i + 1, Client: 1, Key: "k", Kind: history.Put, Value: &v, Outcome: history.OK, Call: i * 1e5, Return: i*1e5 + 5e4}
		if text, bad := c.Add(&o); bad {
			t.Fatal(text)
		}
	}
	k := c.keys["k"]
	if len(k.spans) > maxOnlineVersions+1 || len(k.buckets) > maxBucketsPerKey || len(c.spanQueue) > maxOnlineVersions {
		t.Errorf("%d versions, %d buckets, %d queued", len(k.spans), len(k.buckets), len(c.spanQueue))
	}
}

// BenchmarkOnline reports the share of one core that 20 000 operations per second would take, and the memory that is
// held after enough operations to reach the limits.
func BenchmarkOnline(b *testing.B) {
	const perSecond, enough = 20_000, 1_000_000
	for _, keys := range []int{1, 1000, 30_000} {
		b.Run(fmt.Sprintf("%d keys", keys), func(b *testing.B) {
			before := heapInUse()
			c := NewOnline()
			add := func(i int) {
				v := "v" + strconv.Itoa(i/2)
				o := history.Op{ID: int64(i), Client: i % 64, Key: "k" + strconv.Itoa(i/2%keys), Kind: history.Put, Value: &v, Outcome: history.OK, Call: int64(i) * 5e4, Return: int64(i)*5e4 + 4e4}
				if i%2 == 1 {
					o.Kind, o.Value, o.Result = history.Get, nil, &v
				}
				if text, bad := c.Add(&o); bad {
					b.Fatal(text)
				}
			}
			for i := range enough {
				add(i)
			}
			held := heapInUse() - before
			n := enough
			used := processCPUTime()
			for b.Loop() {
				add(n)
				n++
			}
			runtime.KeepAlive(c)
			b.ReportMetric(float64(held)/1e6, "MB-held")
			b.ReportMetric(100*perSecond*(processCPUTime()-used).Seconds()/float64(b.N), "core-%")
		})
	}
}

// heapInUse returns the size of the live heap in bytes.
func heapInUse() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestOnlineCheckerEvictsOldKeysToBoundMemory(t *testing.T) {
	c := NewOnline()
	v := func(i int) *string { return ptr(fmt.Sprintf("v%d.", i)) }
	gone := history.Op{ID: 1, Key: "first", Kind: history.Delete, Outcome: history.OK, Call: 1, Return: 2}
	c.Add(&gone)
	for i := range 3 * maxOnlineKeys {
		c.Add(&history.Op{ID: int64(i), Key: fmt.Sprint("k", i), Kind: history.Put, Value: v(i), Outcome: history.OK, Call: int64(10 + i), Return: int64(20 + i)})
	}
	if len(c.keys) > maxOnlineKeys || len(c.keyQueue) > maxOnlineKeys {
		t.Errorf("%d keys are remembered", len(c.keys))
	}
	// The delete without a tombstone has been evicted. A later read of an absent key must not count as a contradiction.
	for i, o := range []history.Op{
		{Kind: history.Put, Value: v(-1), Call: 1e6, Return: 1e6 + 1},
		{Kind: history.Get, Call: 1e6 + 5, Return: 1e6 + 6},
	} {
		o.ID, o.Key, o.Outcome = int64(1e6+i), "first", history.OK
		if text, bad := c.Add(&o); bad {
			t.Error("false alarm:", text)
		}
	}
}

// The operations are added in the listed order, which need not be the order of their times.
func TestOnlineCheckerAcceptsOperationsInAnyOrder(t *testing.T) {
	for _, tt := range []struct {
		name string
		hist *testHistory
		want []string // substrings of the violation's text; nil if no violation is expected
	}{
		{"read of an absent key arrives before an earlier put", newTestHistory().get("-", 20, 25).put("a", 0, 10), []string{`"a"`, "absent"}},
		{"read of an absent key arrives before an earlier put and delete", newTestHistory().get("-", 20, 25).add(history.Delete, 12, 14, noValue).put("a", 0, 10), nil},
		{"absent after a failed delete", newTestHistory().put("a", 0, 1).add(history.Delete, 2, 3, noValue).asFailed().get("-", 4, 5), []string{"absent", `"a"`}},
		{"stale read after a delete without a tombstone", newTestHistory().put("a", 0, 1).put("b", 2, 3).add(history.Delete, 4, 5, noValue).put("c", 6, 7).get("a", 10, 11), []string{`"a"`}},
		{
			"cas writes a value that was read before another put",
			newTestHistory().get("x", 0, 1).put("c", 5, 6).cas("b", "x", "b", 10, 11),
			[]string{`"x"`, `"c"`},
		},
		{"unread write with unknown outcome causes no violation", newTestHistory().put("u", 0, 1).asUnknown().put("a", 2, 3).put("b", 4, 5), nil},
	} {
		c, reported := NewOnline(), ""
		for i := range tt.hist.ops {
			text, bad := c.Add(&tt.hist.ops[i])
			if bad != (text != "") {
				t.Errorf("%s: bad is %t, and said is %q", tt.name, bad, text)
			}
			if bad {
				reported = text
				break
			}
		}
		if (tt.want == nil && reported != "") || (tt.want != nil && reported == "") {
			t.Errorf("%s: told %q, want %q", tt.name, reported, tt.want)
		}
		for _, w := range tt.want {
			if !strings.Contains(reported, w) {
				t.Errorf("%s: told %q, want %q in it", tt.name, reported, w)
			}
		}
	}
	c := NewOnline()
	c.Add(&newTestHistory().put("u", 0, 1).asUnknown().ops[0])
	if n := len(c.keys["k7"].buckets); n != 0 {
		t.Errorf("a write of which nobody knows when it was there is in %d buckets", n)
	}
}

// This test compares the buckets with a model that keeps every version that was added.
func TestOnlineCheckerGroupsWritesByTimeLikeAReferenceImplementation(t *testing.T) {
	rng := rand.New(rand.NewPCG(testSeed(t), 8))
	for range scaledRounds(t, 400) {
		k := &onlineKey{spans: map[string]*versionSpan{}}
		var model []bucketModel
		var all []*versionSpan
		bucketLimit := 1 + rng.IntN(6)
		for n := range 60 {
			if n > 30 && bucketLimit > 1 && rng.IntN(10) == 0 {
				bucketLimit--
			}
			z := &versionSpan{minReturn: rng.Int64N(12) * bucketWidthNs, maxCall: rng.Int64N(9)}
			if len(all) > 0 && rng.IntN(4) == 0 {
				z = all[rng.IntN(len(all))]
			}
			all = append(all, z)
			k.addToBucket(z, bucketLimit)
			model = addToModel(model, z, bucketLimit)
			if len(k.buckets) != len(model) {
				t.Fatalf("%d buckets of %d at most, want %d", len(k.buckets), bucketLimit, len(model))
			}
			for i, b := range k.buckets {
				var got []int64
				for _, z := range b.latestCalled {
					if z != nil {
						got = append(got, z.maxCall)
					}
				}
				slices.Sort(got)
				want := model[i].largestMaxCalls()
				if b.index != model[i].index || !slices.Equal(got, want) || b.maxCall != want[len(want)-1] ||
					b.latestCalled[0] == b.latestCalled[1] {
					t.Fatalf("bucket %d is of %d with %v and %d, want %d with %v", i, b.index, got, b.maxCall,
						model[i].index, want)
				}
			}
		}
	}
}

// A bucketModel is a reference implementation of a spanBucket that keeps all of its versions.
type bucketModel struct {
	index int64
	spans map[*versionSpan]bool
}

// largestMaxCalls returns the two largest maxCall values in ascending order.
func (b bucketModel) largestMaxCalls() []int64 {
	var all []int64
	for z := range b.spans {
		all = append(all, z.maxCall)
	}
	slices.Sort(all)
	return all[max(0, len(all)-2):]
}

func addToModel(model []bucketModel, z *versionSpan, bucketLimit int) []bucketModel {
	at := z.minReturn / bucketWidthNs
	i := slices.IndexFunc(model, func(b bucketModel) bool { return b.index == at })
	if i >= 0 {
		model[i].spans[z] = true
		return model
	}
	if len(model) >= bucketLimit && at < model[0].index {
		return model // the version is older than all remembered buckets
	}
	model = append(model, bucketModel{at, map[*versionSpan]bool{z: true}})
	slices.SortFunc(model, func(a, b bucketModel) int { return cmp.Compare(a.index, b.index) })
	return model[max(0, len(model)-bucketLimit):]
}
