package testbed

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/run"
	"brownout/internal/sys/access"
	"brownout/internal/sys/netns"
	systems "brownout/internal/target"
	"brownout/internal/target/kvapi"
	"brownout/internal/target/program"
	"brownout/internal/workload"
)

// accessCheckTimeout bounds [CheckAccess]. RabbitMQ waits 3 s before it refuses a login.
const accessCheckTimeout = 6 * time.Second

// CheckAccess connects to each endpoint in the same way as the plan's clients. It returns the first refusal of a login
// or a certificate, and ignores all other errors.
func CheckAccess(ctx context.Context, p *plan.Plan, c *cluster.Cluster) error {
	entry := ResolveClientTarget(p, c)
	dialer, _ := systems.LookupDialer(entry.Protocol) // nil if brownout has no client for the protocol
	checker, ok := dialer.(interface {
		CheckAccess(ctx context.Context, to workload.Cluster, addr, key string) error
	})
	// An external load tool or client program handles its own login, so there is nothing to check.
	if !ok || !p.Load.Source().Adjustable || entry.Protocol == program.LinesProtocol {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, accessCheckTimeout)
	defer cancel()
	to := clusterForSupervisor(p, c, entry)
	var key string
	if len(p.Ops.Rows) > 0 {
		key = p.Ops.Rows[0].Key
	}
	errs := make([]error, len(entry.Endpoints))
	var wg sync.WaitGroup
	for i, e := range entry.Endpoints {
		wg.Go(func() { errs[i] = checker.CheckAccess(ctx, to, e.Addr, key) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// PrepareClients runs once before the first client starts. It calls [CheckAccess]. If the store has a key-value API, it
// also runs [kvapi.Prepare], and returns the profile that the clients need. Otherwise the profile is nil.
func PrepareClients(
	ctx context.Context, p *plan.Plan, c *cluster.Cluster, opt kvapi.PrepareOptions,
) (*kvapi.Profile, error) {
	entry := ResolveClientTarget(p, c)
	if err := CheckAccess(ctx, p, c); err != nil || entry.Protocol != kvapi.Protocol {
		return nil, err
	}

	to := clusterForSupervisor(p, c, entry)
	leaders := c.Leaders()
	isLeader := func(e workload.Endpoint) bool { return slices.Contains(leaders, e.Node) }
	if i := slices.IndexFunc(to.Endpoints, isLeader); i >= 0 { // A follower may refuse writes.
		opt.IsLeaderFirst = true
		to.Endpoints = slices.Concat(to.Endpoints[i:], to.Endpoints[:i])
	}
	return kvapi.Prepare(ctx, to, p, opt)
}

// clusterForSupervisor describes the cluster to a client that runs outside the clients' network namespace.
func clusterForSupervisor(p *plan.Plan, c *cluster.Cluster, entry ClientTarget) workload.Cluster {
	return workload.Cluster{
		Endpoints: entry.Endpoints, Options: entry.Options, Access: entry.Access, Workload: p.Load.Kind,
		Nodes: func() []workload.Node { return WorkloadNodes(c) },
		Connect: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return netns.Dial(ctx, c.ClientNetNS(), network, addr)
		},
	}
}

// RefusalEvent returns the event for a cluster that runs, but with which the load cannot start: a login or a
// certificate was refused, the store cannot serve the client's requests, the replicas formed no cluster, or their leader
// is unknown. ok is false for any other error.
func RefusalEvent(err error) (_ run.Event, ok bool) {
	if e, ok := errors.AsType[*kvapi.SetupError](err); ok {
		return run.Event{Type: run.StepFailed, Kind: run.ClientStep, Text: e.Error()}, true
	}
	if e, ok := errors.AsType[*NoClusterError](err); ok {
		return run.Event{Type: run.StepFailed, Kind: string(run.NoCluster), Text: e.Error()}, true
	}
	if e, ok := errors.AsType[*program.UnknownLeaderError](err); ok {
		return run.Event{Type: run.StepFailed, Kind: run.LeaderStep, Text: e.Error()}, true
	}
	e, ok := errors.AsType[*access.RefusedError](err)
	if !ok {
		return run.Event{}, false
	}
	return run.Event{Type: run.StepFailed, Kind: string(run.LoginRefused), Text: e.Error()}, true
}
