package plan

import "brownout/internal/selector"

// Partition is the name of the fault that cuts links.
const Partition = "net.partition"

// The named link graphs. Each name is also the field of [Partition] that says where the nodes are in that graph.
const (
	BridgeGraph = "bridge"
	ChainGraph  = "chain"
	HubGraph    = "hub"
	RingGraph   = "ring"
	SplitGraph  = "split"
)

// GraphNames lists the named link graphs.
var GraphNames = []string{BridgeGraph, ChainGraph, HubGraph, RingGraph, SplitGraph}

// partitionNodeParams are the parameters of [Partition] that hold a node selector.
var partitionNodeParams = []string{"isolate", BridgeGraph, ChainGraph, HubGraph, RingGraph}

// Cuts returns the list of cut links in a partition's parameter "cut". It returns nil if there is no valid list.
func (p Params) Cuts() selector.Cuts {
	if !p.Has("cut") {
		return nil
	}
	cuts, _ := selector.ParseCuts(p.String("cut")) // the scenario's validation reports an error
	return cuts
}

// PartitionTerms returns the selector terms in a partition's parameters.
func (p Params) PartitionTerms() (terms []selector.Word) {
	for _, name := range partitionNodeParams {
		if p.Has(name) {
			terms = append(terms, selector.Parse(p.String(name)).Words...)
		}
	}
	return append(terms, p.Cuts().Words()...)
}

// IsPartialPartition reports whether the parameters of a partition describe a graph other than separate groups.
func (p Params) IsPartialPartition() bool {
	return p.Has(BridgeGraph) || p.Has(ChainGraph) || p.Has(HubGraph) || p.Has(RingGraph) || p.Has("cut")
}

// CutsFixedLinks reports whether the fault drops all packets on the same links from its start to its end.
func (f Fault) CutsFixedLinks() bool {
	isFiltered := f.Params.Has("port") || f.Params.Has("protocol")
	return f.Kind == Partition && f.Profile == nil && f.Follow == "" && !isFiltered
}
