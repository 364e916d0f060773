package plan

import (
	"strings"
	"testing"
	"time"
)

func TestDiskSpaceEstimateGrowsWithDurationRateAndPreload(t *testing.T) {
	const mib = 1 << 20
	for _, tt := range []struct {
		name           string
		change         func(*Plan)
		minMiB, maxMiB float64 // bounds of the expected total, in MiB
		remedy         string
	}{
		{"one-minute run", func(*Plan) {}, 250, 400, "target.nodes"},
		{"ten-hour run", func(p *Plan) { p.Phases[0].End = 10 * time.Hour }, 8e3, 16e3, "workload.load.rate"},
		{"burst of 100 times the rate", func(p *Plan) {
			p.Load.Entries = []LoadEntry{{End: time.Minute, LoadChange: LoadChange{Factor: 100}}}
		}, 1500, 3000, "workload.load.rate"},
		{"a million preloaded keys", func(p *Plan) {
			p.Load.Preload, p.Load.Keys, p.Load.ValueSize = true, 1e6, 4096
		}, 12e3, 30e3, "workload.value"},
		{"closed-loop load", func(p *Plan) { p.Load.Closed, p.Load.Rate = true, 0 }, 230, 400, ""},
	} {
		p := &Plan{
			Target: Target{Kind: "kvserver", Nodes: 3}, Phases: []Phase{{End: time.Minute}},
			Load: Load{Rate: 1000, Clients: 8, Keys: 100, ValueSize: 256, Mix: []Share{{Kind: "put", P: 0.5}}},
		}
		tt.change(p)
		s := p.Space()
		if total := s.Total() / mib; total < tt.minMiB || total > tt.maxMiB || s.Guessed != p.Load.Closed ||
			!strings.Contains(s.Remedy(), tt.remedy) {
			t.Errorf("%s: %s; %s", tt.name, s, s.Remedy())
		}
	}
}
