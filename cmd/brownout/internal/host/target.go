package host

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/usage"
	"brownout/internal/target"
	"brownout/internal/target/install"
)

func NewTargetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "target",
		Short: "Build stores to test, such as etcd",
	}
	cmd.AddCommand(newTargetBuildCommand())
	return cmd
}

func newTargetBuildCommand() *cobra.Command {
	var list bool
	cmd := &cobra.Command{
		Use:   "build NAME[@VERSION]",
		Short: "Build a store from source with the Go toolchain",
		Long: `Build a store from source, with this host's Go and Go's module proxy.

VERSION is a full version (etcd@3.6.17), a prefix of a tested version (etcd@3.6)
or "latest", the default. The binary is stored in brownout/targets in the user's
cache directory, or in $` + install.DirEnv + `. Building needs no root; runs
under sudo find the binaries that the invoking user built.`,
		Example: "  brownout target build etcd@3.6\n  sudo brownout run quickstart --target etcd",
		Args: usage.WithHint(func(cmd *cobra.Command, args []string) error {
			if list {
				return cobra.NoArgs(cmd, args)
			}
			return cobra.ExactArgs(1)(cmd, args)
		}),
	}
	cmd.Flags().BoolVar(&list, "list", false, "list the tested and the built versions")
	return console.WithOutputFlag(cmd, "", func(ctx context.Context, o *console.Output, args []string) error {
		if list {
			return listTargets(o)
		}
		return buildTarget(ctx, o, args[0])
	})
}

func buildTarget(ctx context.Context, o *console.Output, what string) error {
	name, version, given := strings.Cut(what, "@")
	if given && version == "" {
		return &console.UsageError{Err: errors.New(what + ": no version after the @")}
	}
	r, err := target.LookupRecipe(name)
	if err != nil {
		return err
	}
	console.NothingToCleanUp.Store(true)
	p, err := r.Build(ctx, version, o.ErrOut)
	if err != nil {
		return err
	}
	if o.JSON {
		return o.PrintJSON(p)
	}
	_, err = fmt.Fprintf(o.Out, "%s %s is %s\n", p.Name, p.Version, p.Path)
	return err
}

// targetRow is one store in the output of "brownout target build --list".
type targetRow struct {
	Name           string            `json:"name"`
	TestedVersions []string          `json:"known"` // versions that brownout has been tested with
	BuiltPrograms  []install.Program `json:"built"`
}

func listTargets(o *console.Output) error {
	rows := []targetRow{}
	for _, d := range target.Defs {
		if r := d.Recipe; r != nil {
			rows = append(rows, targetRow{
				r.Name, r.KnownVersions,
				append([]install.Program{}, install.ListBuilt(r.Name)...),
			})
		}
	}
	if o.JSON {
		return o.PrintJSON(rows)
	}
	for _, r := range rows {
		fmt.Fprintf(o.Out, "%-8s known to work: %s\n", r.Name, strings.Join(r.TestedVersions, ", "))
		for _, p := range r.BuiltPrograms {
			fmt.Fprintf(o.Out, "%-8s built: %s  %s\n", r.Name, p.Version, p.Path)
		}
	}
	return nil
}
