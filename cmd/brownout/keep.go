package main

import (
	"fmt"
	"os"
	"strings"

	"brownout/internal/livecluster"
	"brownout/internal/target"
)

// isInteractive reports whether a user is at a terminal, and can therefore stop nodes that are kept running.
func isInteractive() bool { return isTerminal(os.Stdin) && os.Getenv("CI") == "" }

// printKeptNodesHelp prints the commands for inspecting and stopping the nodes that --keep has left running.
func printKeptNodesHelp(o *output, info livecluster.Info) {
	leader := info.Nodes[0].Name
	for _, n := range info.Nodes {
		if n.Role == "leader" {
			leader = n.Name
		}
	}
	fmt.Fprintf(o.errOut, `
Kept       the nodes keep running, with all faults healed; from another terminal:
           brownout enter %s
           brownout enter client -- %s
           brownout down
`, leader, exampleClientCommand(info.Target, leader))
}

// exampleClientCommand returns a command with which the user can contact a node from the clients' namespace.
func exampleClientCommand(kind, node string) string {
	if k, ok := target.LookupKind(kind); ok && k.Client != "" {
		return strings.ReplaceAll(k.Client, "NODE", node)
	}
	return "ping -c 3 " + node
}
