package usage

import (
	"fmt"
	"io"
)

// SelectorsTopic is the help topic that lists the node selectors.
const SelectorsTopic = "selectors"

var selectorHelp = []struct{ selector, nodes string }{
	{"n3", `the node with this name; for several, write "n1,n2"`},
	{"GROUP", "the nodes of a group, a compose service or a region"},
	{"all", "all replicas"},
	{"leader", "the replica that leads when the fault begins"},
	{"followers", "the other replicas"},
	{"all but leader", "the replicas that do not lead, including those that do not respond"},
	{"one follower", "a follower, chosen by the seed"},
	{"follower 2", `the second follower; for two followers, write "follower 1,follower 2"`},
	{"minority", "as many replicas as a quorum can lose, chosen by the seed"},
	{"majority", "a smallest quorum, chosen by the seed"},
	{"client", "the load's clients, as one end of a link"},
	{"every pair", "all links between nodes, in from of a network fault"},
	{"leader of X", "a role in a group, in a replica set, in shard 1 or for key k7"},
	{"leaders", "every leader of every shard and replica set"},
}

// PrintSelectorHelp lists the values of a fault's on, from, to and isolate.
func PrintSelectorHelp(w io.Writer) {
	fmt.Fprint(w, "A fault's on, from, to and isolate take a selector:\n\n")
	for _, row := range selectorHelp {
		PrintHelpRow(w, 18, "  "+row.selector, row.nodes)
	}
}
