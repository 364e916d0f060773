package checker

import (
	"testing"

	"brownout/internal/history"
)

// The label depends on what happened to the newer write afterwards. In each history, operation 1 writes a version,
// operation 2 replaces it, and operation 3 observes the old version.
func TestReadOfAnOldValueIsClassifiedAsStaleOrLost(t *testing.T) {
	old := func() *testHistory { return newTestHistory().put("a", 0, 2) }
	overwritten := func() *testHistory { return old().put("b", 3, 4).get("a", 10, 11) }
	tombstone := func() *testHistory { return old().del("t", 3, 4).get("a", 10, 12).onNode("n") }
	// The put at the end may have overwritten the delete, so the delete does not count as lost.
	deleted := func() *testHistory { return old().deleteToAbsent(3, 4).get("a", 10, 12).onNode("n").put("z", 30, 31) }
	const resurrected = "resurrected value"
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string
	}{
		{"never read again", overwritten(), labelStale},
		{"missed again", overwritten().get("a", 12, 13), labelStale},
		{"seen later", overwritten().get("b", 12, 13), labelStale},
		{"may be overwritten", overwritten().put("c", 4, 5), labelStale},
		{"called as the old write returned", old().put("b", 2, 4).get("a", 10, 11), labelStale},
		{
			"missed by a final read after it was seen", overwritten().get("b", 5, 6).get("a", 20, 21).inFinalPhase(),
			labelLostWrite,
		},
		{
			"final read is the observer, and only a read dates the old version",
			newTestHistory().put("a", 0, 9).put("b", 3, 4).get("a", 10, 11).inFinalPhase().
				get("a", 1, 2).get("b", 5, 6),
			labelLostWrite,
		},
		{
			"later swap is applied to the old version", overwritten().cas("a", "c", "a", 12, 13), labelLostWrite,
		},
		{"concurrent swap is applied to the old version", overwritten().cas("a", "c", "a", 4, 13), labelStale},
		{
			"later swap, but the writes touch", old().put("b", 2, 4).get("a", 10, 11).cas("a", "c", "a", 12, 13),
			labelStale,
		},
		{"write in the final phase proves no loss", overwritten().put("c", 20, 21).inFinalPhase(), labelStale},
		{"observer swaps", old().put("b", 3, 4).cas("a", "c", "a", 10, 11), "lost update"},
		{"observer is a rejected cas", old().put("b", 3, 4).cas("x", "c", "a", 10, 11).get("b", 12, 13), labelStale},
		{
			"only a read proves the newer write",
			old().put("b", 3, 20).get("a", 10, 11).get("b", 4, 5), labelNonMonotonic,
		},
		{
			"unacknowledged write is missed by a swap and a final read",
			old().put("b", 3, 4).asUnknown().get("a", 10, 11).inFinalPhase().get("b", 4, 5).cas("a", "c", "a", 12, 13),
			labelNonMonotonic,
		},
		{"put was shown by the same node", overwritten().onNode("n").get("b", 5, 6).onNode("n"), labelStale},

		{"tombstone was shown by the same node", tombstone().get("t", 5, 6).onNode("n"), resurrected},
		{
			"same node only ran the delete",
			old().del("t", 3, 4).onNode("n").get("a", 10, 12).onNode("n").get("t", 5, 6), labelStale,
		},
		{"tombstone was shown by another node", tombstone().get("t", 5, 6), labelStale},
		{"tombstone was shown as the observer was called", tombstone().get("t", 5, 10).onNode("n"), labelStale},
		{
			"tombstone is read again as the observer returns",
			tombstone().get("t", 5, 6).onNode("n").get("t", 12, 13), labelStale,
		},
		{"tombstone is missed by a final read", tombstone().get("a", 20, 21).inFinalPhase(), resurrected},

		{"absence was shown by the same node", deleted().get("-", 5, 6).onNode("n"), resurrected},
		{"absence was shown by another node", deleted().get("-", 5, 6), labelStale},
		{"same node showed only a value", deleted().get("a", 5, 6).onNode("n").put("y", 5, 6).onNode("n"), labelStale},
		{"absence may precede the old version", deleted().get("-", 2, 6).onNode("n"), labelStale},
		{"absence was shown as the observer was called", deleted().get("-", 5, 10).onNode("n"), labelStale},
		{"absent again as the observer returns", deleted().get("-", 5, 6).onNode("n").get("-", 12, 13), resurrected},
		{"absent again afterwards", deleted().get("-", 5, 6).onNode("n").get("-", 13, 14), labelStale},
	} {
		f := finderWithVersions(tt.hist)
		older := f.versionByWriter[f.opWithID(1)]
		newer := f.versionByWriter[f.opWithID(2)]
		if got := f.lateObservationLabel(older, newer, f.opWithID(3)); got != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

func TestWrongRepliesSortBeforeLossesAndStaleReads(t *testing.T) {
	ranks := map[string]int{labelStale: 2, labelNonMonotonic: 2, labelLostWrite: 1, "phantom value": 0}
	for label, want := range ranks {
		if got := labelRank(label); got != want {
			t.Errorf("labelRank(%q) = %d, want %d", label, got, want)
		}
	}
}

func TestConflictsThatAllowedStaleReadsExplainHideNoLostUpdate(t *testing.T) {
	h := newTestHistory().
		put("x", 0, 1).onKeyNamed("k1").get("-", 2, 3).onKeyNamed("k1").inFinalPhase().
		put("a", 10, 11).cas("a", "b", "a", 12, 15).cas("a", "c", "a", 13, 16)
	k := newKeyValueWithOps(t, h)
	k.AllowStaleReads()

	found, err := k.Findings(t.Context(), Options{Keys: 1})
	if err != nil || found[0].Verdict != Illegal || found[0].Conflicts[0].Label != "lost update" {
		t.Errorf("got %+v, %v; want the lost update", found[0], err)
	}
}

func TestOnlyAConflictAboutAMissedWriteIsRenamedAfterACrash(t *testing.T) {
	write := newTestHistory().put("a", 0, 1).ops[0]
	d := durabilityCheck{hasDurabilityReads: true, lostAfterCrash: map[int64]bool{write.ID: true}}

	for _, label := range []string{"lost update", "diverging appends", "phantom value"} {
		c := Conflict{Label: label, Core: []history.Op{write}}
		if d.nameConflict(&c, nil); c.Label != label {
			t.Errorf("%s became %s", label, c.Label)
		}
	}
}
