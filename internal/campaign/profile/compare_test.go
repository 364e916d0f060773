package profile

import "testing"

func TestADifferenceIsClearOnlyIfChanceIsUnlikely(t *testing.T) {
	found := func(low, high float64, open string) Threshold {
		return Threshold{State: Found, Value: (low + high) / 2, Low: low, High: high, Open: open}
	}
	never := Threshold{State: NotReached, Value: 3000}
	perhapsNever := Threshold{State: NotReached, Value: 3000, Open: OpenByNoise}
	for _, tt := range []struct {
		name string
		a, b Threshold
		want bool
	}{
		{"separate intervals", found(10, 20, ""), found(21, 40, ""), true},
		{"overlapping intervals", found(10, 20, ""), found(20, 40, ""), false},
		{"a wide interval far from the bound", found(2, 10, OpenByTimeLimit), never, true},
		{"an interval near the bound", found(900, 1600, ""), never, false},
		{"a bound that is in doubt", found(2, 3, ""), perhapsNever, false},
		{"two bounds", Threshold{State: BelowTested, Value: 1}, never, true},
	} {
		for _, pair := range []ThresholdPair{{A: tt.a, B: tt.b}, {A: tt.b, B: tt.a}} {
			if got := pair.IsClearDifference(); got != tt.want {
				t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
			}
		}
	}
}
