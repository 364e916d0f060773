package search

import (
	"errors"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// The plan in this test sometimes fails after its second fault, and always after its third.
func TestFailureRateIsMeasuredAfterEachAddedFault(t *testing.T) {
	c := Case{Faults: []Fault{{At: 2 * time.Second, Kind: "two"}, {At: 3 * time.Second, Kind: "three"}, {At: time.Second, Kind: "one"}}}
	tries, errTimeout := 0, errors.New("time is over")
	fails := func(c Case) (bool, error) {
		tries++
		return len(c.Faults) > 1 && tries%2 == 0, nil
	}
	want := []PrefixFailureRate{{"", 0, 4}, {"one", 0, 4}, {"two", 2, 4}, {"three", 5, 5}}
	got, err := MeasurePrefixFailureRates(c, FailureRate{Hits: 5, N: 5}, 4, fails)
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Errorf("%v\n%s", err, diff)
	}
	got, err = MeasurePrefixFailureRates(c, FailureRate{}, 4, func(c Case) (bool, error) {
		if len(c.Faults) > 0 {
			return false, errTimeout
		}
		return false, nil
	})
	if !errors.Is(err, errTimeout) || len(got) != 1 {
		t.Errorf("after an error: %v, %v", got, err)
	}
}
