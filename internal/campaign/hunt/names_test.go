package hunt

import (
	"strings"
	"testing"

	"brownout/internal/plan"
)

func TestDNSFaultPlansForceNameLookups(t *testing.T) {
	for _, newAddresses := range []bool{false, true} {
		d := NewGenerator(7, threeNodes, supportsAll)
		d.UseDNSFaults(newAddresses)
		d.UseExtraFaults()
		drawn := map[string]bool{}
		for run := range 100 {
			for _, p := range d.Draw(run, plansPerRun, Coverage{}) {
				f := p.Faults[0]
				drawn[f.Kind] = true
				drawn["address"] = drawn["address"] || f.Params.Get("address") == "new"
				if strings.HasPrefix(f.Kind, "dns.") && (len(p.Faults) != 2 || p.length() != f.For) {
					t.Errorf("no fault during %v", p.Faults)
				}
			}
		}
		if !drawn[plan.DNSDelay] || !drawn[plan.DNSError] ||
			drawn[plan.DNSStale] != newAddresses || drawn["address"] != newAddresses {
			t.Errorf("new addresses %t: drew %v", newAddresses, drawn)
		}
	}
}
