package faults_test

import (
	"testing"
	"time"

	"brownout/faults"
	"brownout/internal/dev/needs"
	"brownout/internal/wire"
)

// This test impairs a link directly on the switch, at another rate or in another way than requested. The meter must not
// verify its fault.
func TestLivePacketFaultIsNotVerifiedIfItDiffersFromTheRequest(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	bench := faults.NewBench(faults.Bed{Cluster: c})
	site := faults.Site{Links: []faults.Link{{From: "n1", To: "n2"}}}
	needs.Supported(t, c.Switch().Prepare(t.Context()))
	for _, tt := range []struct {
		name, kind string
		percent    float64
		imp        wire.Impairment
		want       bool
	}{
		{"20 % are lost, not 5", "net.loss", 5, wire.Impairment{Loss: 0.2}, false},
		{"10 % are lost, not damaged", "net.corrupt", 10, wire.Impairment{Loss: 0.1}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			params := faults.Dose{"percent": tt.percent}
			m, err := bench.NewMeterWith(faults.PacketMeterConstructors[tt.kind], site, params)
			if err != nil {
				t.Fatal(err)
			}
			defer m.Close()
			if _, err := m.Baseline(t.Context()); err != nil {
				t.Fatal(err)
			}
			if err := c.Switch().Impair(t.Context(), 0, 1, tt.imp); err != nil {
				t.Fatal(err)
			}
			r := awaitMeasureResult(t, m, params, 800*time.Millisecond, measureResult.isConclusive)
			if e := c.Switch().Impair(t.Context(), 0, 1, wire.Impairment{}); e != nil {
				t.Fatal(e)
			}
			if r.Yes != tt.want {
				t.Errorf("verified: %t, want %t", r.Yes, tt.want)
			}
			awaitHealed(t, m)
		})
	}
}
