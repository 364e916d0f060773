package run

import "testing"

func TestCapacityUnderCPUStealIsALowerBound(t *testing.T) {
	for _, tt := range []struct {
		steal       float64
		bound, want ClientLimit
	}{
		{0.15, "", ""},
		{0.16, "", LimitSteal},
		{0.16, LimitConnections, LimitConnections},
	} {
		if got := (Capacity{Bound: tt.bound}).WithSteal(tt.steal).Bound; got != tt.want {
			t.Errorf("got %q for %+v", got, tt)
		}
	}
}
