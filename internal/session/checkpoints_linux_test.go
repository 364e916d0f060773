package session

import (
	"testing"

	"brownout/cluster"
)

func TestRecoveryRequiresProgressOnEveryReplica(t *testing.T) {
	at := func(indexes ...uint64) (out []cluster.Status) {
		for _, i := range indexes {
			out = append(out, cluster.Status{Ready: true, Applied: i})
		}
		return out
	}
	for _, tt := range []struct {
		name        string
		before, now []cluster.Status
		want        bool
	}{
		{"all replicas advance", at(9, 7), at(12, 10), true},
		{"one replica stays behind", at(9, 3), at(12, 4), false},
		{"no replica advances", at(9, 9), at(9, 9), false},
		{"the store reports no indexes", at(0, 0), at(0, 0), true},
		{"one replica is not ready", at(0, 0), append(at(0), cluster.Status{}), false},
	} {
		if got := madeProgress(tt.before, tt.now, true); got != tt.want {
			t.Errorf("%s: %v", tt.name, got)
		}
	}
}
