package host

import (
	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/usage"
)

func NewEnterCommand() *cobra.Command {
	var name string
	cmd := &cobra.Command{
		Use:   "enter NODE|client [-- COMMAND...]",
		Short: "Run a shell or a command inside a node's namespaces (root)",
		Long: `Run a shell or a command inside a node's namespaces. NODE is n1, n2, ... or
"client", the network namespace from which clients talk to the cluster.
The command's exit code is passed on.

It works on a cluster from "brownout up" and, from another terminal, during a
run. The run records that it was entered, and its end kills the commands on its
nodes.`,
		Example: "  sudo brownout enter client -- redis-cli -h n1 set k v\n  sudo brownout enter n2 -- ss -ti",
		Args:    usage.WithHint(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runEnter(cmd.Context(), name, args[0], args[1:])
		},
	}
	AddClusterFlag(cmd, &name)
	return cmd
}
