package hunt

import (
	"slices"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/plan"
)

// Templates for DNS faults and address changes. Like extraTemplates, they get their own fault plans. They apply only to
// nodes that find each other by name.
var (
	dnsTemplates = []faultTemplate{
		{"dns", plan.DNSDelay, "on: all, add: {100ms..1500ms}", 2 * time.Second},
		{"dns", plan.DNSError, "on: all, error: {servfail|nxdomain|timeout}", 2 * time.Second},
	}
	addressTemplates = []faultTemplate{
		{"address", "process.kill", "on: {who}, restart: {for}, address: new", minFaultLength},
		{"address", "power.loss", "on: {who}, restart: {for}, address: new", minFaultLength},
		{"address", plan.DNSStale, "on: {who}", 3 * time.Second},
	}
)

// UseDNSFaults enables DNS faults and, if newAddresses is set, restarts that change a node's address. Call it before
// [Generator.UseExtraFaults].
func (d *Generator) UseDNSFaults(newAddresses bool) {
	d.dnsAndAddressTemplates = dnsTemplates
	if newAddresses {
		d.dnsAndAddressTemplates = slices.Concat(dnsTemplates, addressTemplates)
	}
}

// withForcedLookups returns f and, if f is a DNS fault, a second fault that forces nodes to resolve a peer's name.
func (d *Generator) withForcedLookups(r sampler, f search.Fault, target string) []search.Fault {
	var cause faultTemplate
	switch f.Kind {
	case plan.DNSDelay, plan.DNSError:
		cause = faultTemplate{"dns", "net.reset", "from: {who}, every: 300ms", time.Second}
	case plan.DNSStale:
		// Restart a different node: a node that resolves its own name to a lost address may legitimately exit.
		resolver := r.IntN(len(d.replicas))
		f.Params = search.Params("on: " + d.replicas[resolver])
		target = d.replicas[(resolver+1)%len(d.replicas)]
		cause = addressTemplates[0]
	default:
		return []search.Fault{f}
	}
	second := d.randomFault(r, []faultTemplate{cause}, cause.family, target, f.At+100*time.Millisecond)
	second.For = cause.minLength
	if (f.Kind == plan.DNSStale && len(d.replicas) == 1) || !d.supports(second) {
		return []search.Fault{f}
	}
	return []search.Fault{f, second}
}
