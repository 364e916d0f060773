package host

import (
	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/usage"
)

func NewFaultCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "fault", Short: "Add, list and remove faults of a running cluster (root)"}
	var name, format string
	var wait bool
	add := &cobra.Command{
		Use:   "add KIND NAME=VALUE...",
		Short: "Inject a fault until it is removed, or for=TIME",
		Example: `  sudo brownout fault add net.delay from=leader to=followers add=5ms
  sudo brownout fault add disk.delay on=n2 op=fsync add=20ms for=30s
  sudo brownout fault add cpu.quota on=n1 percent=20% name=slow-cpu`,
		Args: usage.WithHint(cobra.MinimumNArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return runFaultAdd(cmd.Context(), name, args[0], args[1:], wait)
		},
	}
	add.Flags().BoolVar(&wait, "wait", false, "wait until the fault is verified, and exit with 4 if it is not")
	ls := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List the active faults", Args: usage.WithHint(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return runFaultList(cmd.Context(), name, format) },
	}
	ls.Flags().StringVarP(&format, "output", "o", "text", "output format: text or json")
	rm := &cobra.Command{
		Use: "rm ID", Aliases: []string{"remove"}, Short: "Heal a fault, given its id or name",
		Args: usage.WithHint(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error { return runFaultRemove(cmd.Context(), name, args[0]) },
	}
	for _, sub := range []*cobra.Command{add, ls, rm} {
		AddClusterFlag(sub, &name)
		cmd.AddCommand(sub)
	}
	return cmd
}
