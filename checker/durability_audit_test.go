package checker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"brownout/internal/history"
)

// lossSummary returns the verdict of a durability check and the IDs of the lost writes, such as "lost [2]".
func lossSummary(d DurabilityResult) string {
	var ids []int64
	for _, w := range d.Lost {
		ids = append(ids, w.Op)
	}
	slices.Sort(ids)
	return fmt.Sprint(d.Verdict, " ", ids)
}

// longKeyDurability checks the only key of a history as if it were too long to load, two operations at a time.
func longKeyDurability(t *testing.T, h *testHistory) DurabilityResult {
	var d durabilityCheck
	d.addLongKey(t.Context(), newKeyValueWithOps(t, h).store.Parts(1)[0], 2)
	return d.result()
}

// Each case runs twice: with the key in memory, and as if the key were too long to load.
func TestLostWriteIsFoundInShortAndLongHistories(t *testing.T) {
	h := newTestHistory
	two := func() *testHistory { return h().put("a", 0, 1).put("b", 2, 3) }
	final := func(hist *testHistory, v string) *testHistory { return hist.get(v, 90, 91).inFinalPhase() }
	unknown := func() *testHistory { return h().put("u", 0, 1).asUnknown() }
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string
	}{
		{"kept", final(two(), "b"), "ok []"},
		{"missed by two final reads", final(final(two(), "a"), "a"), "lost [2]"},
		{"returned after a final read", final(two(), "a").get("b", 92, 93).inFinalPhase(), "unknown []"},
		{"called as the final value's write returned", final(h().put("a", 0, 2).put("b", 2, 3), "a"), "ok []"},
		{"final value was written again", final(two().put("a", 4, 5), "a"), "ok []"},
		{"second write of the final value failed", final(two().put("a", 4, 5).asFailed(), "a"), "lost [2]"},
		{"rejected cas offered the final value", final(two().cas("x", "a", "b", 4, 5), "a"), "lost [2]"},
		{"deleted", final(two().deleteToAbsent(4, 5), "-"), "ok []"},
		{"absent", final(two(), "-"), "lost [1 2]"},
		{"absent before a delete", final(two().get("-", 4, 5).inAuditPhase().deleteToAbsent(6, 7), "-"), "lost [1 2]"},
		{"absent during a delete", final(two().get("-", 4, 5).inAuditPhase().deleteToAbsent(5, 7), "-"), "ok []"},
		{"unwritten final value", final(two(), "z"), "unknown []"},
		{"unwritten final value without acknowledged writes", final(unknown(), "z"), "ok []"},
		{"no final read", two(), "unknown []"},
		{"only an audit read", two().get("b", 4, 5).inAuditPhase(), "unknown []"},
		{"only an audit read, which shows a loss", two().get("a", 4, 5).inAuditPhase(), "lost [2]"},
		{"only an audit read and no writes", h().get("-", 4, 5).inAuditPhase(), "ok []"},
		{"unwritten audit value", final(two().get("z", 4, 5).inAuditPhase(), "b"), "ok []"},
		{"audit read is only stale", final(two().get("a", 4, 5).inAuditPhase(), "b"), "ok []"},
		{"audit read is stale by two writes", final(two().put("c", 4, 5).get("a", 6, 7).inAuditPhase(), "c"), "ok []"},
		{"only the older write turns up", final(two().put("c", 4, 5).get("a", 6, 7).inAuditPhase(), "b"), "lost [3]"},
		{"concurrent write turns up", final(two().put("c", 3, 5).get("a", 6, 7).inAuditPhase(), "b"), "ok []"},
		{
			"an append that turns up replaces nothing",
			final(two().append("+c", 4, 5).get("a", 6, 7).inAuditPhase().get("a+c", 8, 9).inAuditPhase().put("d", 10, 11), "d"),
			"lost [2]",
		},
		{
			"write is read as the audit read returns",
			final(two().get("a", 4, 5).inAuditPhase().get("b", 5, 6).inAuditPhase().put("c", 7, 8), "c"), "lost [2]",
		},
		{
			"audit read misses a delete",
			final(h().put("a", 0, 1).deleteToAbsent(2, 3).get("a", 4, 5).inAuditPhase().put("c", 7, 8), "c"),
			"lost [2]",
		},
		{"unacknowledged write may be the last", final(unknown().put("b", 4, 5), "u"), "ok []"},
		{"unacknowledged write was read before", final(unknown().get("u", 2, 3).put("b", 4, 5), "u"), "lost [3]"},
		{
			"first read of an unacknowledged write counts",
			final(unknown().get("-", 1, 2).get("u", 2, 3).put("b", 4, 5).get("u", 6, 7), "u"), "lost [4]",
		},
		{
			"unacknowledged value has two writers",
			final(unknown().put("u", 0, 1).asUnknown().get("u", 2, 3).put("b", 4, 5), "u"), "ok []",
		},
		{
			"unacknowledged write is read before its call",
			final(h().get("u", 0, 1).put("b", 2, 3).put("u", 4, 5).asUnknown(), "u"), "ok []",
		},
		{
			"read of a repeated value does not date another write",
			final(final(h().put("w", 0, 1).asUnknown().put("u", 0, 1).asUnknown().put("u", 0, 1).asUnknown().
				get("u", 2, 3).put("b", 4, 5), "w"), "u"), "ok []",
		},
		{
			"operation with unknown outcome has not read the unacknowledged write",
			final(unknown().get("u", 2, 3).withStrayResult("u").put("b", 4, 5), "u"), "ok []",
		},
		{
			"operation with unknown outcome has not read the lost write",
			final(two().get("a", 4, 5).inAuditPhase().put("c", 7, 8).withStrayResult("b"), "c"), "lost [2]",
		},
		{"acknowledged write was read early", final(h().put("a", 0, 9).get("a", 1, 2).put("b", 3, 4), "a"), "ok []"},
		{
			"part of a base value is read", final(h().put("uv", 0, 1).asUnknown().get("u", 2, 3).put("b", 4, 5), "uv"),
			"ok []",
		},
	} {
		if got := lossSummary(Durability(tt.hist.ops)); got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
		if got := lossSummary(longKeyDurability(t, tt.hist)); got != tt.want {
			t.Errorf("%s, as a long key: %s, want %s", tt.name, got, tt.want)
		}
	}
}

func TestLossThatNoFinalReadConfirmsIsCalledLostOrStale(t *testing.T) {
	missed := func() *testHistory {
		return newTestHistory().put("a", 0, 1).put("b", 2, 3).put("c", 4, 5).get("a", 6, 7).inAuditPhase()
	}
	for _, tt := range []struct {
		hist *testHistory
		want string
	}{
		{missed().get("a", 20, 21).inFinalPhase().get("a", 22, 23), "2 of 3 acknowledged writes lost: lost acknowledged"},
		{
			newTestHistory().append("+a", 0, 1).append("+b", 2, 3).get("+a", 4, 5).inAuditPhase().put("c", 6, 7).get("c", 8, 9),
			"lost or stale write",
		},
		{missed().put("d", 8, 9).get("d", 20, 21), "2 of 4 acknowledged writes lost or stale: lost or stale write"},
		{missed().put("d", 8, 9).put("e", 10, 11).get("d", 20, 21), "lost or stale (at least 1 lost): lost acknowledged"},
	} {
		found, err := newKeyValueWithOps(t, tt.hist.inFinalPhase()).Findings(t.Context(), Options{})
		if err != nil || !strings.Contains(found[0].Why, tt.want) {
			t.Errorf("%v, %v; want %q", found, err, tt.want)
		}
	}
}

func TestLossStaysConfirmedWhicheverReadsMissTheWriteLater(t *testing.T) {
	var d durabilityCheck
	write := &op{Op: &history.Op{Key: "k", Kind: history.Delete}}
	reported := map[int64]bool{}

	for _, phase := range []string{finalPhase, history.Audit, finalPhase} {
		d.recordLosses([]*op{write}, &op{Op: &history.Op{Phase: phase}}, parsedValue{}, reported)
	}
	if d.res.MayBeStale != 0 || len(d.res.Lost) != 1 {
		t.Errorf("%d of %d losses may be stale, want 0 of 1", d.res.MayBeStale, len(d.res.Lost))
	}
}

func TestConflictKeepsItsLabelWithoutAuditOrFinalReads(t *testing.T) {
	conflicts := []Conflict{{Label: labelLostWrite}}
	new(durabilityCheck).nameConflict(&conflicts[0], nil)
	if got := conflicts[0].title(); got != labelLostWrite {
		t.Errorf("the title is %q", got)
	}
}

// auditsWithOneLoss returns n rounds of a put and an audit read, and a last put with its final read. The audit read of
// round bad, counted from 1, misses its put, whose ID is 2*bad.
func auditsWithOneLoss(n, bad int64) *testHistory {
	h := newTestHistory().put("v0", 0, 1)
	for i := int64(1); i <= n; i++ {
		found := i
		if i == bad {
			found--
		}
		h.put(fmt.Sprint("v", i), 4*i, 4*i+1).get(fmt.Sprint("v", found), 4*i+2, 4*i+3).inAuditPhase()
	}
	return h.put("last", 900, 901).get("last", 902, 903).inFinalPhase()
}

// Only the first and the last maxAuditReads of a key's audit reads (reads after a crash) are compared with its writes.
func TestDurabilityCheckExaminesOnlyTheEarliestAndLatestReadsAfterCrashes(t *testing.T) {
	const rounds = 2*maxAuditReads + 2
	for bad, want := range map[int64]Verdict{
		maxAuditReads: Lost, maxAuditReads + 1: OK, maxAuditReads + 2: OK, maxAuditReads + 3: Lost,
	} {
		if got := Durability(auditsWithOneLoss(rounds, bad).ops).Verdict; got != want {
			t.Errorf("loss in round %d of %d: %s, want %s", bad, rounds, got, want)
		}
	}
}

// For a key that is too long to load, the check examines the latest audit reads (reads after a crash) and every final
// read.
func TestDurabilityCheckOfALongHistoryExaminesTheLatestReads(t *testing.T) {
	// The final read counts towards the limit of maxAuditReads, so the first audit read is not examined.
	for bad, want := range map[int64]Verdict{1: OK, 2: Lost} {
		if got := longKeyDurability(t, auditsWithOneLoss(maxAuditReads, bad)).Verdict; got != want {
			t.Errorf("loss in round %d: %s, want %s", bad, got, want)
		}
	}
	h := newTestHistory().put("a", 0, 1).get("-", 2, 3).inFinalPhase()
	for range maxAuditReads {
		h.get("a", 4, 5).inFinalPhase()
	}
	if got := longKeyDurability(t, h).Held; got != 1 {
		t.Errorf("the first of many final reads missed %d writes, want 1", got)
	}
}

func TestUnacknowledgedWriteMayVanishIfStaleReadsAreAllowed(t *testing.T) {
	h := newTestHistory().put("u", 0, 1).asUnknown().get("u", 2, 3).put("a", 4, 5).get("-", 6, 7).inFinalPhase()
	for allowed, want := range map[bool]string{false: "lost [1 3]", true: "lost [3]"} {
		d := durabilityCheck{staleReadsAllowed: allowed}
		d.addAll(t.Context(), h.ops)
		if got := lossSummary(d.result()); got != want {
			t.Errorf("stale reads allowed = %t: %s, want %s", allowed, got, want)
		}
	}
}

func TestLostWriteHasALongAndAShortDescription(t *testing.T) {
	h := newTestHistory().put("x", 1, 2).append("a", 3, 4).asUnknown().get("xa", 5, 6).append("b", 7, 8).
		get("xb", 9, 10).inFinalPhase()
	const found = ` found "xb", which starts with the earlier write "x"`
	want := []LostWrite{{
		Read: 5, Op: 2, Key: "k7",
		Text: `k7: "a" of client 2's append (op 2, n2, 0.003000 to unknown) was returned by a read, ` +
			"but client 5's get (op 5, n5, 0.009000 to 0.010000 s)" + found,
		Brief: `k7: "a" of append 2 (n2, 0.003000s) was returned by a read, but get 5 (n5, 0.010000s)` + found,
	}}
	if diff := cmp.Diff(want, Durability(h.ops).Lost); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

// A loss on a key that does not sort before the last listed key is only counted.
func TestTruncatedListOfLostWritesPrefersAlphabeticallyEarlierKeys(t *testing.T) {
	d := durabilityCheck{res: DurabilityResult{Lost: make([]LostWrite, maxListedLostWrites), Unlisted: 1}}
	d.res.Lost[maxListedLostWrites-1].Key = "m"
	for _, tt := range []struct {
		key              string
		listed, unlisted int
	}{{"z", maxListedLostWrites, 2}, {"m", maxListedLostWrites, 3}, {"a", maxListedLostWrites + 1, 3}} {
		x := &op{Op: &history.Op{Key: tt.key, Kind: history.Delete}}
		d.recordLosses([]*op{x}, x, parsedValue{}, map[int64]bool{})
		if len(d.res.Lost) != tt.listed || d.res.Unlisted != tt.unlisted {
			t.Errorf("after %+v: %d listed, %d unlisted", tt, len(d.res.Lost), d.res.Unlisted)
		}
	}
}

func TestLongListOfKeysIsPrintedSortedAndTruncated(t *testing.T) {
	var l keyList
	for _, key := range []string{"g", "c", "a", "f", "e", "b", "d"} {
		l.add(key)
	}
	if got, want := l.String(), "[a b c d e] and 2 more"; got != want {
		t.Errorf("keys are %s, want %s", got, want)
	}
}

// The list is cut back to maxListedLostWrites when it reaches twice that length.
func TestListOfLostWritesIsTruncated(t *testing.T) {
	var d durabilityCheck
	d.res.Lost = make([]LostWrite, 2*maxListedLostWrites-1, 2*maxListedLostWrites)
	x := &op{Op: &history.Op{Key: "k", Kind: history.Delete}}
	d.recordLosses([]*op{x}, x, parsedValue{}, map[int64]bool{})
	if len(d.res.Lost) != maxListedLostWrites || d.res.Unlisted != maxListedLostWrites {
		t.Errorf("%d listed and %d unlisted, want %d each", len(d.res.Lost), d.res.Unlisted, maxListedLostWrites)
	}
}

func TestLostWritesAreSortedByKey(t *testing.T) {
	d := durabilityCheck{res: DurabilityResult{Lost: []LostWrite{{Key: "b"}, {Key: "a", Op: 2}, {Key: "a", Op: 1}}}}
	want := []LostWrite{{Key: "a", Op: 2}, {Key: "a", Op: 1}, {Key: "b"}}
	if got := d.result().Lost; !slices.Equal(got, want) {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// The limit applies to the IDs in lostAfterCrash. Further losses must still be reported.
func TestLostWritesAreStillReportedWhenTooManyToRemember(t *testing.T) {
	d := durabilityCheck{lostAfterCrash: make(map[int64]bool, maxListedLostWrites), lostKeys: map[string]bool{}}
	for id := range int64(maxListedLostWrites - 1) {
		d.lostAfterCrash[-id] = true
	}
	d.addAll(t.Context(), sequentialPuts(2).get("-", 4, 5).inAuditPhase().ops)
	if !d.lostAfterCrash[1] || d.lostAfterCrash[2] || len(d.res.Lost) != 2 {
		t.Errorf("%d losses remembered and %d reported, want the limit and 2", len(d.lostAfterCrash), len(d.res.Lost))
	}
}

func TestDurabilityCheckSkipsAKeyThatWasNotReadBack(t *testing.T) {
	if new(durabilityCheck).addCounts(writeCounter{numAcked: 1}) {
		t.Error("addCounts reports reads that can prove a loss, but there are none")
	}
}

// The list was built by appends alone, so there is no earlier put for the message to name.
func TestLostAppendMessageDoesNotMentionAnOlderValue(t *testing.T) {
	d := Durability(newTestHistory().append("a", 0, 1).append("b", 2, 3).get("b", 4, 5).inFinalPhase().ops)
	if want := `found "b", although nothing could have removed it`; !strings.HasSuffix(d.Lost[0].Text, want) {
		t.Errorf("%s\nwant it to end with %s", d.Lost[0].Text, want)
	}
}
