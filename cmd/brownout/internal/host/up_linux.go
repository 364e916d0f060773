package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"brownout/cmd/brownout/internal/console"
	"brownout/cmd/brownout/internal/execute"
	"brownout/internal/livecluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/runner"
	"brownout/internal/testbed"
	"brownout/scenarios"
)

// runUp implements "brownout up", which starts a cluster and leaves it running.
func runUp(ctx context.Context, file string, opt UpOptions) error {
	o, err := console.NewOutput(opt.Output)
	if err != nil {
		return err
	}
	if err := runner.RequireClusterPrivileges(); err != nil {
		return err
	}
	p, _, err := LoadClusterPlan(file, opt)
	if err != nil {
		return &console.UsageError{Err: err}
	}
	id := runner.NewID("up")
	dir := opt.OutDir
	if dir == "" {
		dir = filepath.Join(run.StoreDir, id)
	}
	if dir, err = filepath.Abs(dir); err != nil {
		return err
	}
	so := livecluster.StartOptions{
		Plan: p, Dir: dir, Short: runner.ShortID(id), Exe: selfExe, Wait: opt.readyTimeout,
		Blind:    !opt.collectTelemetry,
		Progress: o.WrappedErrOut(),
	}
	if opt.foreground {
		return reportStartFailure(livecluster.ServeForeground(ctx, so,
			func() { _ = printClusterInfo(ctx, o, so.Short) }),
			dir)
	}
	if err := livecluster.StartServer(ctx, so); err != nil {
		return reportStartFailure(err, dir)
	}
	return printClusterInfo(ctx, o, so.Short)
}

// LoadClusterPlan returns the plan for the cluster of a scenario, or for the default cluster if file is "", with the
// overrides from the flags. It also returns the scenario's source text.
func LoadClusterPlan(file string, opt UpOptions) (*plan.Plan, []byte, error) {
	sc, source, err := scenarios.LoadCluster(file, opt.OverridesWithSeed())
	if err == nil && opt.SendsLoad {
		err = sc.CheckWorkload()
	}
	if err != nil {
		return nil, nil, err
	}
	console.WarnOnce(sc.Warnings.Lines())
	p, err := scenarios.Resolve(sc, sc.Seed, console.Version)
	return p, source, err
}

// reportStartFailure reports why a cluster did not start, and returns the error that sets the exit code. A node's
// failure counts as inconclusive, not as a usage or host error.
func reportStartFailure(err error, dir string) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, errors.ErrUnsupported) {
		_ = os.RemoveAll(dir) // the directory holds no information beyond the error message
		return err
	}
	_, refused := errors.AsType[*testbed.DirError](err)
	_, stopped := errors.AsType[*console.InterruptError](err)
	if refused || stopped {
		return err
	}
	console.PrintError(console.QuoteLog(err.Error()))
	return &console.SilentError{Code: run.Inconclusive.ExitCode()}
}

// runningClusters returns a row of "brownout ls" for each cluster that is running on this host.
func runningClusters(ctx context.Context) []runRow {
	rows := []runRow{}
	ids, _ := livecluster.RunningClusterIDs() // if the list of sockets is unreadable, no cluster can be running
	for _, id := range ids {
		row := runRow{
			Run: id, Scenario: runningClusterStatus, Verdict: runningClusterStatus,
			Why: "belongs to another user",
		}
		if r, err := livecluster.Connect(id); err == nil {
			if info, err := r.Info(ctx); err == nil {
				row.Run = filepath.Base(info.Dir)
				row.Dir = info.Dir
				row.Why = fmt.Sprintf("cluster %s, %d nodes; brownout down -c %[1]s stops it", id, len(info.Nodes))
			}
		}
		rows = append(rows, row)
	}
	return rows
}

// printClusterInfo prints the nodes of a long-running cluster and examples of commands for it.
func printClusterInfo(ctx context.Context, o *console.Output, id string) error {
	r, err := livecluster.Connect(id)
	if err != nil {
		return err
	}
	info, err := r.Info(ctx)
	if err != nil {
		return err
	}
	if o.JSON {
		return o.PrintJSON(info)
	}
	printClusterNodes(o, info)
	return nil
}

// printClusterNodes prints each node's role and address, and then examples of commands.
func printClusterNodes(o *console.Output, info livecluster.Info) {
	leader := info.Nodes[0].Name
	width := 4
	for _, n := range info.Nodes {
		width = max(width, len(n.Name))
	}
	faultEndpoints := "from=client to=" + leader
	for _, n := range info.Nodes {
		if n.Leads != nil {
			n.Role = "leader"
		}
		n.Client = strings.TrimSuffix(n.Client, ":0")
		// a group may have the same name as its node, as for a service without a client port; print the name only once
		if n.Group == n.Name {
			n.Group = ""
		}
		line := fmt.Sprintf("%-*s %-9s %s%s  %s", width, n.Name, n.Role, n.Client, formatLedShards(n), n.Group)
		fmt.Fprintln(o.Out, strings.TrimRight(line, " "))
		if n.Role == "leader" {
			leader = n.Name
		} else if n.Role == "follower" {
			faultEndpoints = "from=leader to=followers"
		}
	}
	clusterArg := ""
	if ids, err := livecluster.RunningClusterIDs(); err == nil && len(ids) > 1 {
		clusterArg = " -c " + info.ID
		fmt.Fprintf(o.WrappedErrOut(), "\n%d clusters are up (brownout ls): select one with --cluster.\n", len(ids))
	}
	fmt.Fprintf(o.WrappedErrOut(), `
Cluster %s is up; logs and data in %s
  brownout enter%s client -- %s
  brownout enter%[3]s %[5]s
  brownout fault add%[3]s net.delay %[6]s add=5ms
  brownout down%[3]s
`, info.ID, info.Dir, clusterArg, execute.ExampleClientCommand(info.Target, leader), info.Nodes[0].Name, faultEndpoints)
}

// formatLedShards returns " of shard N" with the shards that a node leads, or "" if it leads none or the cluster is not
// sharded.
func formatLedShards(n livecluster.NodeInfo) string {
	if n.Leads == nil {
		return ""
	}
	return fmt.Sprintf("  of shard %s", strings.Trim(fmt.Sprint(n.Leads), "[]"))
}
