package expect

import "testing"

func TestLimitOfCallsIsPositiveAndAtMostAnHour(t *testing.T) {
	for limit, isValid := range map[string]bool{"0s": false, "1ms": true, "1h": true, "61m": false, "soon": false} {
		if _, err := Parse("every call times out within " + limit); (err == nil) != isValid {
			t.Errorf("%s: error %v", limit, err)
		}
	}
}
