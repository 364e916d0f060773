package diagnose

import (
	"testing"
)

// Without a history, the rate is estimated from the TCP segments that the nodes send to clients.
func TestRequestRateIsEstimatedFromBusiestNodeWithoutAHistory(t *testing.T) {
	for _, tt := range []struct {
		name         string
		n1, n2, want float64 // per second
	}{
		{"two busy nodes", 100, 300, 300},
		{"nearly idle nodes get the minimum rate", 1, 3, 20},
	} {
		p := linkedPeriod(metricsByNode{
			"n1": {"tcp.client_segments": constantRateCounter(tt.n1)},
			"n2": {"tcp.client_segments": constantRateCounter(tt.n2)},
		}, nil)
		p.readRequests()
		assertEqual(t, tt.name, []float64{1e9 * p.requestRate, 1e9 * p.classRequestRate}, []float64{tt.want, tt.want})
	}
}
