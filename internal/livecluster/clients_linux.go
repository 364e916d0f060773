package livecluster

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/sys/enter"
	"brownout/internal/sys/netns"
	"brownout/internal/target"
	"brownout/internal/target/kvapi"
	"brownout/internal/testbed"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

var errNoClient = errors.New("the scenario has no target.client")

// A clientFactory creates clients of a cluster in this process, which runs outside the clients' network namespace.
type clientFactory struct {
	dialer   workload.Dialer
	cluster  workload.Cluster
	load     plan.Load // defines the operations and keys to send
	workload catalog.Workload

	apiProfile *kvapi.Profile // set by prepare for a key-value API over HTTP
}

// hasClient reports whether brownout can send requests to a plan's cluster.
func hasClient(p *plan.Plan, c *cluster.Cluster) bool {
	return testbed.ResolveClientTarget(p, c).Protocol != ""
}

// newClientFactory returns a factory for clients of c, or [errNoClient] if the target has no client protocol. dir is
// the cluster's directory.
func newClientFactory(p *plan.Plan, c *cluster.Cluster, dir string) (*clientFactory, error) {
	if !hasClient(p, c) {
		return nil, errNoClient
	}
	entry := testbed.ResolveClientTarget(p, c)
	if entry.Replicas && entry.Routing != workload.RouteByClient && p.Load.HTTP == nil {
		entry.Routing = "leader"
	}
	dialer, err := target.LookupDialer(entry.Protocol)
	if err != nil {
		return nil, err
	}
	cl := &clientFactory{dialer: dialer, load: p.Load}
	if !p.Load.Source().Adjustable { // the operations of an external load tool are unknown, so use the default workload
		kv, _ := catalog.ByName(catalog.Default)
		cl.load = plan.Load{Keys: numProbeKeys, Mix: kv.Mix}
	}
	if cl.workload, err = catalog.ForLoad(cl.load); err != nil {
		return nil, err
	}
	info := Info{Client: clientNetNS(c), Hosts: filepath.Join(dir, hostsFileName)}
	cl.cluster = workload.Cluster{
		Endpoints: entry.Endpoints, Shards: testbed.NumShards(c.Target()), Routing: entry.Routing,
		Options:  entry.Options,
		Workload: cl.load.Kind, Settings: cl.load.Settings, Access: entry.Access,
		LeaderOf: testbed.NewLeaderLookup(c), Nodes: func() []workload.Node { return testbed.WorkloadNodes(c) },
		Connect: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return netns.Dial(ctx, c.ClientNetNS(), network, addr)
		},
		Start: func(cmd *exec.Cmd) error { return startClient(info, cmd) },
	}.FollowAddresses()
	return cl, testbed.WriteHosts(info.Hosts, c)
}

// startClient starts a client program in the clients' namespace, with the same environment as in a run. The program
// gets SIGKILL when the thread that forked it ends, so that thread is kept alive until the program has exited.
func startClient(info Info, cmd *exec.Cmd) error {
	parentEnv := os.Environ()
	cmd.Env = slices.DeleteFunc(cmd.Env, func(v string) bool { return slices.Contains(parentEnv, v) })
	cmd.Env = append(cmd.Env, "PATH=/usr/bin:/bin", "HOME=/", "PYTHONUNBUFFERED=1")
	started := make(chan error, 1)
	go func() {
		err := enter.Do([]enter.Namespace{{Path: info.Client, Kind: unix.CLONE_NEWNET}}, func() error {
			if err := mountHostsFile(info); err != nil {
				return err
			}
			if err := cmd.Start(); err != nil {
				return err
			}
			pid := cmd.Process.Pid
			started <- nil
			for unix.Waitid(unix.P_PID, pid, new(unix.Siginfo), unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR {
			}
			return nil
		})
		if err != nil {
			started <- err
		}
	}()
	return <-started
}

// prepare calls [testbed.PrepareClients]. It must precede the first dial.
func (c *clientFactory) prepare(
	ctx context.Context, p *plan.Plan, on *cluster.Cluster, opt kvapi.PrepareOptions,
) error {
	profile, err := testbed.PrepareClients(ctx, p, on, opt)
	c.apiProfile = profile
	c.cluster.Options = profile.AddTo(c.cluster.Options)
	return err
}

// dial returns a client that is ready for its first request.
func (c *clientFactory) dial(ctx context.Context) (workload.Client, error) {
	client, err := c.dialer.Dial(ctx, c.cluster)
	if w, ok := client.(workload.Warmer); ok && err == nil {
		if err := w.Warm(ctx); err != nil {
			return nil, errors.Join(err, client.Close())
		}
	}
	return client, err
}
