package hunt

import (
	"slices"
	"time"

	"brownout/internal/plan"
)

// Templates for DNS faults and address changes. They belong to the added fault set, but apply only to nodes that find
// each other by name.
var (
	dnsTemplates = []template{
		{"dns", plan.DNSDelay, "on: all, add: {100ms..1500ms}", 2 * time.Second},
		{"dns", plan.DNSError, "on: all, error: {servfail|nxdomain|timeout}", 2 * time.Second},
	}
	addressTemplates = []template{
		{"address", "process.kill", "on: {who}, restart: {for}, address: new", shortest},
		{"address", "power.loss", "on: {who}, restart: {for}, address: new", shortest},
		{"address", plan.DNSStale, "on: {who}", 3 * time.Second},
	}
)

// UseNames enables DNS faults and, if newAddresses is set, restarts that change a node's address. Call it before
// [Generator.UseAddedFaults].
func (d *Generator) UseNames(newAddresses bool) {
	d.names = dnsTemplates
	if newAddresses {
		d.names = slices.Concat(dnsTemplates, addressTemplates)
	}
}

// withLookups returns f and, if f is a DNS fault, a second fault that forces nodes to resolve a peer's name.
func (d *Generator) withLookups(r sampler, f Fault, who string) []Fault {
	var cause template
	switch f.Kind {
	case plan.DNSDelay, plan.DNSError:
		cause = template{"dns", "net.reset", "from: {who}, every: 300ms", time.Second}
	case plan.DNSStale:
		// Restart a different node: a node that resolves its own name to a lost address may legitimately exit.
		asker := r.IntN(len(d.replicas))
		f.Params = "on: " + d.replicas[asker]
		who = d.replicas[(asker+1)%len(d.replicas)]
		cause = addressTemplates[0]
	default:
		return []Fault{f}
	}
	second := d.fault(r, []template{cause}, cause.family, who, f.At+100*time.Millisecond)
	second.For = cause.least
	if f.Kind == plan.DNSStale && len(d.replicas) == 1 || !d.can(second) {
		return []Fault{f}
	}
	return []Fault{f, second}
}
