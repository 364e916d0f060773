package checker

import (
	"fmt"
	"strings"
	"testing"

	"brownout/internal/history"
)

func TestOnlineCheckerReportsAViolationAsSoonAsItIsProven(t *testing.T) {
	h := newTestHistory
	refusedMatch := h().cas("-", "a", "-", 0, 1)
	refusedMatch.ops[0].Swapped = false
	// list returns a list of n bytes that starts and ends with the same element.
	list := func(n int) string { return "+a+" + strings.Repeat("x", n-5) + "+a" }
	for _, tt := range []struct {
		name string
		hist *testHistory
		want string // the text for the last operation; no earlier operation may have one
	}{
		{
			"stale read", h().put("a", 0, 1).put("b", 2, 3).get("a", 4, 5),
			`k7: "a" and "b" must each precede the other, as operation 3 shows (get by client 3)`,
		},
		{
			"newer write is in an earlier bucket than the latest",
			h().put("a", 0, 1).put("b", 2, 3).put("c", 0, 900).get("a", 4, 5),
			`k7: "a" and "b" must each precede the other, as operation 4 shows (get by client 4)`,
		},
		{
			"newer write is in the latest bucket", h().put("a", 0, 1).put("b", 100, 101).get("a", 200, 201),
			`k7: "a" and "b" must each precede the other, as operation 3 shows (get by client 3)`,
		},
		{
			"absent key", h().put("a", 0, 1).get("-", 2, 3),
			`k7: absent and "a" must each precede the other, as operation 2 shows (get by client 2)`,
		},
		{
			"refused match",
			refusedMatch, "k7: the cas of operation 1 found absent and expected absent, and swapped: false",
		},
		{
			"duplicate at the start of the searched suffix", h().get(list(maxSearchedSuffixBytes), 0, 1),
			`k7: operation 1 found "+a" twice (get by client 1)`,
		},
		{"duplicate before the searched suffix", h().get(list(maxSearchedSuffixBytes+1), 0, 1), ""},
		{"absent key is read twice", h().get("-", 0, 1).get("-", 2, 3), ""},
		{"second put is called as the first returns", h().put("a", 0, 2).put("b", 2, 3).get("a", 4, 5), ""},
		{"the same, listed with the put last", h().put("a", 0, 2).get("a", 4, 5).put("b", 2, 3), ""},
		{"read is called as the second put returns", h().put("a", 0, 1).put("b", 2, 4).get("a", 4, 5), ""},
		{"failed put", h().put("a", 0, 1).put("b", 2, 3).asFailed().get("a", 4, 5), ""},
		{"put with unknown outcome", h().put("a", 0, 1).put("b", 2, 3).asUnknown().get("a", 4, 5), ""},
		{"cas with unknown outcome", h().cas("-", "a", "-", 0, 1).asUnknown(), ""},
		{"rejected cas", h().put("a", 0, 1).cas("x", "b", "a", 2, 3).get("a", 4, 5), ""},
		{"another key", h().put("a", 0, 1).get("-", 2, 3).onKeyNamed("other"), ""},
	} {
		c := NewOnline()
		for i := range tt.hist.ops {
			want := ""
			if i == len(tt.hist.ops)-1 {
				want = tt.want
			}
			if text, bad := c.Add(&tt.hist.ops[i]); text != want || bad != (want != "") {
				t.Errorf("%s, operation %d: %q, %t; want %q", tt.name, i+1, text, bad, want)
			}
		}
	}
}

func TestOnlineCheckerEvictsOnlyTheOldestKeyWhenFull(t *testing.T) {
	c := NewOnline()
	oldest := c.addKey("0")
	oldest.buckets = []spanBucket{{}}
	for i := 1; i < maxOnlineKeys; i++ {
		c.addKey(fmt.Sprint(i))
	}
	if len(c.keys) != maxOnlineKeys || c.hasEvictedKey {
		t.Fatalf("%d keys are remembered at the limit of %d", len(c.keys), maxOnlineKeys)
	}
	c.addKey("new")
	if len(c.keys) != maxOnlineKeys || c.keys["0"] != nil || c.keyQueue[0] != "1" {
		t.Errorf("%d keys are remembered, from %q on; want all but the first", len(c.keys), c.keyQueue[0])
	}
	if oldest.spans != nil || oldest.buckets != nil {
		t.Error("the evicted key still holds its versions")
	}
}

func TestOnlineCheckerEvictsOnlyTheOldestWrittenValueWhenFull(t *testing.T) {
	c := NewOnline()
	k := c.addKey("k")
	record := func(i int) { c.recordVersion(k, &history.Op{}, fmt.Sprint(i), timeNever) }
	for i := range maxOnlineVersions {
		record(i)
	}
	if k.spans["0"] == nil {
		t.Fatal("the first version is forgotten at the limit")
	}
	record(maxOnlineVersions)
	if k.spans["0"] != nil || k.spans["1"] == nil || c.spanQueue[0].token != "1" {
		t.Errorf("the oldest version is %q, want all but the first to be remembered", c.spanQueue[0].token)
	}
}

func TestOnlineCheckerKeepsLessHistoryPerKeyAsKeysAreAdded(t *testing.T) {
	for keys, want := range map[int]int{1: maxBucketsPerKey, 1000: maxTotalBuckets / 1000} {
		c := NewOnline()
		for i := 1; i < keys; i++ {
			c.addKey(fmt.Sprint(i))
		}
		h := newTestHistory()
		for i := range int64(maxBucketsPerKey + 10) {
			h.put(fmt.Sprint("v", i), 100*i, 100*i+1)
			c.Add(&h.ops[i])
		}
		if got := len(c.keys["k7"].buckets); got != want {
			t.Errorf("one of %d keys has %d buckets, want %d", keys, got, want)
		}
	}
}
