package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
)

func newManCommand() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "man [COMMAND]",
		Short: "Print a manual page, or write all of them",
		Example: `  brownout man run | man -l -
  brownout man --dir /usr/local/share/man/man1`,
		Args: usage.WithHint(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			root.DisableAutoGenTag = true // omit the generation date, so that the pages are reproducible
			root.Long = root.Short + ".\n\n```\n" + firstStepsHelp + "\n\n" + exitCodesHelp + "\n```"
			head := &doc.GenManHeader{Section: "1", Source: "brownout " + console.Version}
			if dir != "" {
				if len(args) > 0 {
					return &console.UsageError{Err: fmt.Errorf("man: --dir writes all pages; remove %q", args[0])}
				}
				if err := os.MkdirAll(dir, 0o755); err != nil {
					return err
				}
				return doc.GenManTree(root, head, dir)
			}
			if len(args) == 1 && usage.PrintFaultHelp(console.Stdout, args[0]) {
				return nil
			}
			page, rest, err := root.Find(args)
			if err != nil || len(rest) > 0 {
				return usage.ErrorWithHint(fmt.Sprintf("man: no command %q", strings.Join(args, " ")),
					usage.SuggestedCommand("help", "all"))
			}
			return doc.GenMan(page, head, console.Stdout)
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "output directory for the pages of all commands")
	return cmd
}
