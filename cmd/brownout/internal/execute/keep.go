package execute

import (
	"fmt"
	"os"
	"strings"

	"brownout/cmd/brownout/internal/console"
	"brownout/internal/livecluster"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/target"
)

// isInteractive reports whether a user is at a terminal, and can therefore stop nodes that are kept running.
func isInteractive() bool { return console.IsTerminal(os.Stdin) && os.Getenv("CI") == "" }

// A nodeKeeper leaves the nodes of a run that did not pass running, for --keep on a terminal.
type nodeKeeper struct {
	o         *console.Output
	isEnabled bool
	hasKept   bool // whether the nodes of the latest run were kept, in which case its result has been printed
}

func newNodeKeeper(o *console.Output, keep bool) nodeKeeper {
	if keep && !isInteractive() {
		o.PrintError("--keep: no terminal, so the nodes stop with the run; their data is kept")
	}
	return nodeKeeper{o: o, isEnabled: keep && isInteractive()}
}

// attach changes opt so that the nodes keep running if the run does not pass. The run then prints its result and the
// commands to inspect the nodes.
func (k *nodeKeeper) attach(opt *runner.Options) {
	k.hasKept = false
	if !k.isEnabled {
		return
	}

	o := k.o
	var first *run.Result
	onResult := opt.OnResult
	opt.OnResult = func(res run.Result) error {
		if first == nil {
			first = &res
			return onResult(res)
		}
		// The second call comes after the nodes have stopped. Only the resources that the cleanup left behind are new.
		for _, left := range res.Cleanup.Residue {
			o.PrintError("cleanup not confirmed: " + left)
		}
		return nil
	}
	opt.KeepRunning = func(info livecluster.Info) bool {
		console.OnlyKeepingNodesUp.Store(true)
		if first != nil {
			o.PrintResultAfterProgress(*first, opt.Dir)
			k.hasKept = true
		}
		printKeptNodesHelp(o, info)
		return true
	}
}

// printKeptNodesHelp prints the commands for inspecting and stopping the nodes that --keep has left running.
func printKeptNodesHelp(o *console.Output, info livecluster.Info) {
	leader := info.Nodes[0].Name
	for _, n := range info.Nodes {
		if n.Role == "leader" {
			leader = n.Name
		}
	}
	fmt.Fprintf(o.ErrOut, `
Kept       the nodes keep running, with all faults healed. In another shell:
           brownout enter %s
           brownout enter client -- %s
           brownout down
`, leader, ExampleClientCommand(info.Target, leader))
}

// ExampleClientCommand returns a command with which the user can contact a node from the clients' namespace.
func ExampleClientCommand(kind, node string) string {
	if k, ok := target.LookupKind(kind); ok && k.Client != "" {
		return strings.ReplaceAll(k.Client, "NODE", node)
	}
	return "ping -c 3 " + node
}
