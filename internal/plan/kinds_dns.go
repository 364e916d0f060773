package plan

import (
	"slices"
	"strings"
)

// These are the kinds of DNS faults.
const (
	DNSDelay = "dns.delay"
	DNSError = "dns.error"
	DNSStale = "dns.stale"
)

// These are fragments of documentation that the DNS faults share.
const (
	dnsServerNote      = "the testbed's DNS server, which each node reaches at 127.0.0.11, "
	dnsProbeNote       = "queries from the node's network namespace: "
	dnsEffectCondition = "the node looks up a matching name during the fault; most programs do so only when they connect"
)

var dnsNameParam = Param{
	Name: "name", Type: Text, Doc: "host name that is affected, in which `*` stands for any text; default: all names",
}

// dnsKinds are the name resolution faults. They apply to the nodes that send the queries.
var dnsKinds = []Kind{
	{
		Name: DNSDelay, Doc: "delay the answers to a node's DNS queries",
		Providers:    []string{"nameserver"},
		Mechanism:    dnsServerNote + "holds each answer back",
		Probe:        dnsProbeNote + "their median latency, also for a name that does not match",
		Met:          dnsEffectCondition,
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "5ms", Max: "1m", Worse: HigherIsWorse,
				Doc: "delay of each answer; most resolvers time out after 5s",
			},
			dnsNameParam,
		},
	},
	{
		Name: DNSError, Doc: "fail a node's DNS queries",
		Providers:    []string{"nameserver"},
		Mechanism:    dnsServerNote + "returns an error or drops the query",
		Probe:        dnsProbeNote + "the share that fails with this error, and none for a name that does not match",
		Met:          dnsEffectCondition,
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "error", Type: Word, Default: "servfail", Words: []string{"servfail", "nxdomain", "timeout"},
				Doc: "servfail: a temporary failure; nxdomain: the name does not exist; timeout: no answer",
			},
			{
				Name: "percent", Type: Percent, Default: "100%", Min: "1%", Max: "100%", Worse: HigherIsWorse,
				Doc: "share of the queries that fail; resolvers retry after servfail and timeout",
			},
			dnsNameParam,
		},
	},
	{
		Name: DNSStale, Doc: "keep a node's DNS answers as they were when the fault began",
		Providers:    []string{"nameserver"},
		Mechanism:    dnsServerNote + "answers from a copy of its records",
		Probe:        dnsProbeNote + "a name whose address has changed must still resolve to the old one",
		Met:          "a restart with `address: new` changes an address during the fault, and the node then looks it up",
		SelectorForm: OnNodes, Params: []Param{dnsNameParam},
	},
}

// withAddressParam adds the `address` parameter to the faults that restart a node, so that the node can return with a
// new IP address, as it would under a container scheduler.
func withAddressParam(kinds []Kind) []Kind {
	for i, k := range kinds {
		if slices.Contains([]string{"process.kill", "process.term", "process.restart", "power.loss"}, k.Name) {
			kinds[i].Params = append(slices.Clip(k.Params), Param{
				Name: "address", Type: Word, Words: []string{"same", "new"},
				Doc: "new: the node returns with its name and another IP address, as a Kubernetes pod does. " +
					"A probe verifies that the old one is silent; default: same",
			})
		}
	}
	return kinds
}

// NewAddress reports whether a fault restarts its nodes with another address.
func (p Params) NewAddress() bool { return p.String("address") == "new" }

// ChangesAddresses reports whether any fault of the plan restarts a node with a new IP address.
func (p *Plan) ChangesAddresses() bool {
	return slices.ContainsFunc(p.Faults, func(f Fault) bool { return f.Params.NewAddress() })
}

// NeedsDNS reports whether the nodes must resolve names by DNS instead of /etc/hosts.
func (p *Plan) NeedsDNS() bool {
	isDNS := func(f Fault) bool { return strings.HasPrefix(f.Kind, "dns.") }
	return p.ChangesAddresses() || slices.ContainsFunc(p.Faults, isDNS)
}
