package plan

import "slices"

// These are the kinds of DNS faults.
const (
	DNSDelay = "dns.delay"
	DNSError = "dns.error"
	DNSStale = "dns.stale"
)

// These are fragments of documentation that the DNS faults share.
const (
	dnsServerNote      = "The node sends its queries to brownout's DNS server at 127.0.0.11. That server "
	dnsProbeNote       = "brownout sends DNS queries from the node's network namespace. "
	dnsEffectCondition = "the node looks up a matching name during the fault. Most programs look up a name " +
		"only when they connect"
)

var dnsNameParam = Param{
	Name: "name", Type: Text,
	Doc: "limits the fault to lookups of this host name, in which `*` stands for any text. By default, all " +
		"names are affected",
}

var dnsAdvice = Advice{
	NoAffectedCall: "configure the nodes by name, and make them reconnect during the fault, as net.reset does",
}

// dnsKinds are the name resolution faults. They apply to the nodes that send the queries.
var dnsKinds = []Kind{
	{
		Name: DNSDelay, Doc: "delay the answers to a node's DNS queries",
		Subsystem: SubsystemDNS,
		Check:     checkDNSDelay,
		Advice:    dnsAdvice,
		Providers: []Provider{{Name: "nameserver"}},
		Mechanism: dnsServerNote + "waits before it sends each answer",
		Probe: dnsProbeNote + "It measures their median latency. Queries for a name that does not match `name` " +
			"must not be delayed",
		Met:          dnsEffectCondition,
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "add", Type: Duration, Required: true, Min: "5ms", Max: "1m", Worse: HigherIsWorse,
				Doc: "the delay of each answer. Most resolvers give up on a query after 5s",
			},
			dnsNameParam,
		},
	},
	{
		Name: DNSError, Doc: "fail a node's DNS queries",
		Subsystem: SubsystemDNS,
		Check:     checkHostName,
		Advice:    dnsAdvice,
		Providers: []Provider{{Name: "nameserver"}},
		Mechanism: dnsServerNote + "returns an error or drops the query",
		Probe: dnsProbeNote + "It measures the percentage that fails with the requested error. Queries for a " +
			"name that does not match `name` must not fail",
		Met:          dnsEffectCondition,
		SelectorForm: OnNodes, Params: []Param{
			{
				Name: "error", Type: Word, Default: "servfail", Words: []string{"servfail", "nxdomain", "timeout"},
				Doc: "how a query fails. `servfail` reports a temporary failure, `nxdomain` reports that the " +
					"name does not exist, and `timeout` sends no answer",
			},
			{
				Name: "percent", Type: Percent, Default: "100%", Min: "1%", Max: "100%", Worse: HigherIsWorse,
				Phrase: "%s of queries",
				Doc: "the percentage of queries that fail. Resolvers retry after `servfail` and `timeout`, so " +
					"a lookup may still succeed",
			},
			dnsNameParam,
		},
	},
	{
		Name: DNSStale, Doc: "keep a node's DNS answers as they were when the fault began",
		Subsystem: SubsystemDNS,
		Check:     checkHostName,
		Advice: Advice{
			NoAffectedCall: "restart another node with address: new during the fault, and configure the nodes by name",
		},
		Providers:    []Provider{{Name: "nameserver"}},
		Mechanism:    dnsServerNote + "answers from a copy of its records that it made when the fault began",
		Probe:        dnsProbeNote + "A name whose address has changed must still resolve to the old address",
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
				Doc: "the IP address with which the node restarts (default `same`). With `new`, it keeps its " +
					"name but gets another address, as a Kubernetes pod does. brownout verifies that the old " +
					"address no longer responds",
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
	isDNS := func(f Fault) bool { return SubsystemOf(f.Kind) == SubsystemDNS }
	return p.ChangesAddresses() || slices.ContainsFunc(p.Faults, isDNS)
}
