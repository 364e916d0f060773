package workload

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"brownout/internal/run"
)

func TestCapacitySearchRaisesClientsUntilThroughputFlattens(t *testing.T) {
	for _, tt := range []struct {
		name        string
		maxClients  int
		utilization float64
		clients     []int     // the levels that the search must request
		perS        []float64 // the throughput that each of them measures
		want        run.Capacity
	}{
		{
			name: "a gain of 9 % is noise", clients: []int{16, 32, 64, 64, 64},
			perS: []float64{1000, 1000, 1090, 1090, 1090}, want: run.Capacity{PerS: 1090, Clients: 64},
		},
		{
			name: "a gain of 11 % is not", clients: []int{16, 32, 64, 128, 256, 64, 64},
			perS: []float64{1000, 1000, 1110, 1110, 1110, 1110, 1110}, want: run.Capacity{PerS: 1110, Clients: 64},
		},
		{
			name: "long round trip", clients: []int{16, 32, 128, 512, 2048, 512, 512},
			perS: []float64{100, 200, 800, 3000, 3000, 3000, 3000}, want: run.Capacity{PerS: 3000, Clients: 512},
		},
		{
			name: "a stall in one sample", clients: []int{16, 32, 64, 256, 512, 64, 64},
			perS: []float64{1000, 400, 3000, 3000, 3000, 3000, 3000}, want: run.Capacity{PerS: 3000, Clients: 64},
		},
		{
			name: "an initial burst", clients: []int{16, 32, 64, 16, 16, 128, 32, 32},
			perS: []float64{9000, 2000, 2000, 1000, 1000, 2000, 2000, 2000}, want: run.Capacity{PerS: 2000, Clients: 32},
		},
		{
			name: "still rising at the limit", maxClients: 40, clients: []int{16, 32, 40, 40, 40},
			perS: []float64{160, 320, 400, 400, 400},
			want: run.Capacity{PerS: 400, Clients: 40, Bound: run.LimitConnections},
		},
		{
			name: "flat at the limit", maxClients: 32, clients: []int{16, 32, 16, 16},
			perS: []float64{900, 900, 900, 900}, want: run.Capacity{PerS: 900, Clients: 16},
		},
		{
			name: "a generator at 84 %", utilization: 0.84, clients: []int{16, 32, 64, 16, 16},
			perS: []float64{900, 900, 900, 900, 900}, want: run.Capacity{PerS: 900, Clients: 16},
		},
		{
			name: "a generator at 86 %", utilization: 0.86, clients: []int{16, 32, 64, 16, 16},
			perS: []float64{900, 900, 900, 900, 900}, want: run.Capacity{PerS: 900, Clients: 16, Bound: run.LimitHost},
		},
	} {
		s := capacitySearch{minClients: 16, timeout: time.Second}
		s.restrict(cmp.Or(tt.maxClients, 10_000), run.LimitConnections)
		var requested []int
		for _, perS := range tt.perS {
			n := s.next()
			requested = append(requested, n)
			s.add(n, throughputSample{perS, time.Duration(float64(n) / perS * 1e9), tt.utilization})
		}
		if got := s.result(); got != tt.want || !slices.Equal(requested, tt.clients) || s.next() != 0 {
			t.Errorf("%s: %+v after %v, then %d; want %+v after %v", tt.name, got, requested, s.next(), tt.want,
				tt.clients)
		}
	}
}
