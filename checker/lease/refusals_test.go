package lease

import (
	"testing"

	"brownout/checker/internal/anomaly"
)

func TestUnseenLeaseIsRuledOutOnlyByCloseLockObservationsBeforeAndAfter(t *testing.T) {
	refusal := anomaly.Ref{Sent: 50, Returned: 55}
	const leaseLength = 30
	for _, tt := range []struct {
		name   string
		sentAt []int64 // the call time of each observation of the lock, which takes 5 ns
		want   bool
	}{
		{"close observations on both sides", []int64{0, 40, 60, 90}, true},
		{"a lease fits between the observations", []int64{35, 60}, false},
		{"no observation before the refusal", []int64{60}, false},
		{"no observation after the refusal", []int64{40}, false},
		{"earlier observation overlaps the refusal", []int64{48, 60}, false},
		{"later observation overlaps the refusal", []int64{40, 52}, false},
	} {
		var lock lockLog
		for _, at := range tt.sentAt {
			lock.observations = append(lock.observations, lockObservation{Ref: anomaly.Ref{Sent: at, Returned: at + 5}, notBefore: at})
		}
		if got := lock.noLeaseFitsAround(refusal, leaseLength); got != tt.want {
			t.Errorf("%s: got %t, want %t", tt.name, got, tt.want)
		}
	}
}
