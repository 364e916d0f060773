package history

import (
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// manyOps returns enough operations to overflow into a temporary file. They cover every form of record.
func manyOps() []Op {
	rng := rand.New(rand.NewPCG(1, 2))
	ops := make([]Op, 40_000)
	for i := range ops {
		due := int64(i) * 1e6
		o := Op{
			ID: int64(i) + rng.Int64N(50)/49*RetryIDStep, Client: rng.IntN(64),
			Key:  "k" + strconv.Itoa(rng.IntN(2)*rng.IntN(900)),
			Kind: spoolKinds[rng.IntN(5)], Outcome: spoolOutcomes[rng.IntN(3)], Swapped: rng.IntN(9) == 0,
			Due: due, Call: due + rng.Int64N(5e6), Node: "n" + strconv.Itoa(rng.IntN(3)),
		}
		o.Return = o.Call + rng.Int64N(1<<rng.IntN(34))
		switch rng.IntN(9) {
		case 0:
			o.Error = strings.Repeat("e", 255*rng.IntN(5)+rng.IntN(2))
		case 1:
			o.Kind, o.Outcome, o.Phase = "add", "other", Final
		}
		ops[i] = o
	}
	return ops
}

func TestNoOperationIsLostIfSpillingTheHistoryToDiskFails(t *testing.T) {
	ops := manyOps()
	for _, diskFull := range []bool{false, true} {
		var table Table
		var store Store
		if diskFull {
			table.spill.file, _ = os.Open(os.DevNull) // opened read-only, so every write fails
			store.spill.file = table.spill.file
		}
		table.spill.memoryBytes, store.spill.memoryBytes = maxInMemoryBytes-1, maxInMemoryBytes-1
		for i := range ops {
			table.Add(&ops[i])
			store.Add(&ops[i])
		}
		if spilled := table.spill.fileBytes > 0 && store.spill.fileBytes > 0; spilled == diskFull {
			t.Errorf("full disk %v: spilled %v", diskFull, spilled)
		}
		for _, period := range [][2]int64{{math.MinInt64, math.MaxInt64}, {20e9, 21e9}, {-5, -1}} {
			var got []Op
			for o := range table.During(period[0], period[1]) {
				got = append(got, *o)
			}
			outside := func(o Op) bool { return o.Return < period[0] || o.Due > period[1] }
			if want := slices.DeleteFunc(slices.Clone(ops), outside); !slices.Equal(got, want) {
				t.Errorf("During%v: %d operations, want %d, or they differ", period, len(got), len(want))
			}
		}
		checkParts(t, store.Parts(100), 100)
		if !slices.Equal(store.All(), ops) {
			t.Error("the store changed the history")
		}
		if store.Close(); store.Err() != nil || table.Close() != nil {
			t.Errorf("a read failed: %v, %v", store.Err(), table.spill.err())
		}
	}
}

func checkParts(t *testing.T, parts []*Part, maxOps int) {
	t.Helper()
	owner := map[string]*Part{}
	for _, p := range parts {
		horizon := int64(math.MinInt64)
		for o, next := range p.Ops() {
			if was := owner[o.Key]; (was != nil && was != p) || (p.Len() > maxOps && o.Key != p.Key()) ||
				o.Call < horizon {
				t.Fatalf("%+v is in the wrong part (%d operations), or before the horizon %d", o, p.Len(), horizon)
			}
			owner[o.Key], horizon = p, next
		}
	}
}

func TestFailureToReadOperationsSpilledToDiskIsReportedOnClose(t *testing.T) {
	var table Table
	table.spill.memoryBytes = maxInMemoryBytes
	for range 2000 {
		table.Add(&Op{Kind: Get, Outcome: OK})
	}
	_ = table.spill.file.Close()
	for range table.All() {
	}
	if table.Close() == nil {
		t.Error("no error, although the file was closed")
	}
}
