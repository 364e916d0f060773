package main

import (
	"fmt"
	"os"
	"strings"

	"brownout/internal/standing"
	"brownout/internal/target"
)

// attended reports whether somebody sits at a terminal who can end what we hold.
func attended() bool { return isTerminal(os.Stdin) && os.Getenv("CI") == "" }

// describeKept says what can be done with the nodes of a run that are kept.
func describeKept(o *output, info standing.Info) {
	leader := info.Nodes[0].Name
	for _, n := range info.Nodes {
		if n.Role == "leader" {
			leader = n.Name
		}
	}
	fmt.Fprintf(o.talk, `
Kept       the nodes keep running, with all faults healed; from another terminal:
           brownout enter %s
           brownout enter client -- %s
           brownout down
`, leader, tryOn(info.Target, leader))
}

// tryOn is a command that shows a node as its clients see it.
func tryOn(kind, node string) string {
	if k, ok := target.Named(kind); ok && k.Client != "" {
		return strings.ReplaceAll(k.Client, "NODE", node)
	}
	return "ping -c 3 " + node
}
