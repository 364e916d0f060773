package plan

import (
	"testing"
	"time"
)

func TestActiveTimeOfTwoAlternatingLoadsMapsToElapsedTimeAndBack(t *testing.T) {
	const slice = 500 * time.Millisecond
	for _, tt := range []struct {
		second        bool
		offered, when time.Duration
	}{
		{false, 0, 0},
		{false, 499, 499},
		{false, 500, 1500},
		{false, 999, 1999},
		{false, 1000, 2000},
		{false, 1600, 3600},
		{true, 0, 500},
		{true, 500, 1000},
		{true, 999, 1499},
		{true, 1000, 2500},
	} {
		turns := Turns{slice, tt.second}
		if got := turns.When(tt.offered * time.Millisecond); got != tt.when*time.Millisecond {
			t.Errorf("%+v: offered for %dms at %v, want %dms", turns, tt.offered, got, tt.when)
		}
		if got := turns.Offered(tt.when * time.Millisecond); got != tt.offered*time.Millisecond {
			t.Errorf("%+v: at %dms offered for %v, want %dms", turns, tt.when, got, tt.offered)
		}
	}
	for at := time.Duration(0); at < 10*time.Second; at += 7 * time.Millisecond {
		if sum := (Turns{slice, false}).Offered(at) + (Turns{slice, true}).Offered(at); sum != at {
			t.Fatalf("until %v both loads were offered for %v together", at, sum)
		}
	}
}
