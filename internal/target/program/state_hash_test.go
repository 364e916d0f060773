package program

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"brownout/cluster"
	"brownout/internal/plan"
)

var hashedPosition = plan.Position{Question: plan.Question{Field: "index"}, Hash: "state.hash"}

func TestDigestsDifferExactlyIfTheReportedHashesDo(t *testing.T) {
	digestOf := func(hash string) cluster.Digest {
		d, err := extractDigest([]byte(`{"index": 7, "state": {"hash": `+hash+`}}`), hashedPosition)
		if err != nil || d.Applied != 7 {
			t.Fatalf("%s: %+v, %v", hash, d, err)
		}
		return d
	}

	for _, tt := range []struct {
		a, b    string
		isEqual bool
	}{
		{`"ab"`, `"ab"`, true},
		{`"ab"`, `"ac"`, false},
		{"18446744073709551615", "18446744073709551614", false}, // equal as floating-point numbers
	} {
		if got := digestOf(tt.a) == digestOf(tt.b); got != tt.isEqual {
			t.Errorf("%s and %s: equal is %t", tt.a, tt.b, got)
		}
	}

	_, err := extractDigest([]byte(`{"index": 7}`), hashedPosition)
	if !strings.Contains(fmt.Sprint(err), "no field state.hash") {
		t.Errorf("without a hash: %v", err)
	}
}

func TestHashThatNeverChangesIsNoEvidence(t *testing.T) {
	var constant, changing hashHistory
	for _, tt := range []struct {
		history *hashHistory
		digest  cluster.Digest
		want    error
	}{
		{&constant, cluster.Digest{Applied: 3, SHA256: "a"}, nil},
		{&constant, cluster.Digest{Applied: 2 + minEntriesForNewHash, SHA256: "a"}, nil},
		{&constant, cluster.Digest{Applied: 3 + minEntriesForNewHash, SHA256: "a"}, errConstantHash},
		{&changing, cluster.Digest{Applied: 3, SHA256: "a"}, nil},
		{&changing, cluster.Digest{Applied: 100, SHA256: "b"}, nil},
		{&changing, cluster.Digest{Applied: 200, SHA256: "a"}, nil},
	} {
		if got := tt.history.check(tt.digest); !errors.Is(got, tt.want) {
			t.Errorf("%+v: got %v, want %v", tt.digest, got, tt.want)
		}
	}
}

func TestDigestThatWasReadAcrossAWriteIsDropped(t *testing.T) {
	replies := []cluster.Digest{{Applied: 1, SHA256: "b"}, {Applied: 2, SHA256: "b"}, {Applied: 2, SHA256: "b"}}
	reads := 0
	got, err := readStableDigest(func() (cluster.Digest, error) {
		reads++
		return replies[reads-1], nil
	})
	if got != replies[2] || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}

	_, err = readStableDigest(func() (cluster.Digest, error) {
		reads++
		return cluster.Digest{Applied: uint64(reads), SHA256: "c"}, nil
	})
	if err == nil {
		t.Error("a position that always changes gives a digest")
	}
}
