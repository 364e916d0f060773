package brownouttest

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

const (
	leaderTimeout      = time.Minute
	leaderPollInterval = 50 * time.Millisecond
)

// A Cluster is a running cluster. Its methods are safe for concurrent use. Those that take a t call t.Fatal after an
// error, so only the goroutine of that test or subtest may call them. Other goroutines can use [Cluster.Do].
type Cluster struct {
	test      testing.TB
	options   options
	process   *process
	agent     *agent
	isStopped atomic.Bool
}

// A Node describes a node of a [Cluster].
type Node struct {
	Name  string `json:"name"`  // such as n1
	Group string `json:"group"` // set only if the cluster has several groups
	IP    string `json:"ip4"`
	IP6   string `json:"ip6"`
	Addr  string `json:"client_addr"` // the IP address and port for clients
	Role  string `json:"role"`        // such as leader or follower
}

// Start starts the cluster of a scenario, and returns when it is ready. [Cluster.Stop] is called when the test ends.
//
// The test takes the place of the scenario's workload and timeline, so the scenario needs only a target. If it has a
// fixed timeline, its expectations and checks are left out too, because they describe that timeline.
func Start(t testing.TB, scenario string, opts ...Option) *Cluster {
	t.Helper()
	command := findCommand(t)
	listener, closeListener, err := listenForAgent()
	if err != nil {
		t.Fatalf("listen for brownout: %v", err)
	}
	defer closeListener()

	c := &Cluster{test: t, options: newOptions(opts)}
	c.process = startProcess(t, command, job{Scenario: scenario, Set: c.options.overrides, Socket: listener.Addr().String()})
	go func() {
		<-c.process.done
		listener.Close()
	}()

	if c.agent, err = acceptAgent(listener); err != nil {
		listener.Close() // ends an agent that has not been accepted
		c.process.awaitResult(t)
		t.Fatal("the cluster did not start")
	}
	t.Cleanup(func() {
		t.Helper()
		if !c.isStopped.Load() {
			c.Stop(t)
		}
	})
	return c
}

// Stop closes the test's connections, heals all faults and stops the cluster. It then requires a verdict as [Check]
// does. Call it only if you need the result.
func (c *Cluster) Stop(t testing.TB) Result {
	t.Helper()
	c.isStopped.Store(true)
	failed := hasFailed(t) || c.test.Failed()
	c.agent.exit(failed)

	r := c.process.awaitResult(t)
	storeFailed := r.Verdict == Fail || r.Verdict == Violation
	if failed || (t.Skipped() && !storeFailed) {
		return r
	}
	c.options.requireVerdict(t, r)
	return r
}

// DialContext connects to a node from the clients' network, which the host cannot reach otherwise. The network is TCP or
// UDP, and the address has a node's name or IP address. It fits http.Transport.DialContext and go-redis's Dialer.
func (c *Cluster) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return c.agent.dial(ctx, network, address)
}

// DialTCP is [Cluster.DialContext] for TCP. It fits grpc.WithContextDialer.
func (c *Cluster) DialTCP(ctx context.Context, address string) (net.Conn, error) {
	return c.DialContext(ctx, "tcp", address)
}

// Nodes returns all nodes, with their current roles.
func (c *Cluster) Nodes(t testing.TB) (nodes []Node) {
	t.Helper()
	for _, n := range c.mustDo(t, map[string]any{"verb": "info"}).Info.Nodes {
		nodes = append(nodes, n.Node)
	}
	return nodes
}

// Positions returns how much of the replicated log each node has applied, by the node's name. A node that reports no
// position, for example because it is down, is missing.
func (c *Cluster) Positions(t testing.TB) map[string]uint64 {
	t.Helper()
	positions := map[string]uint64{}
	for _, n := range c.mustDo(t, map[string]any{"verb": "info"}).Info.Nodes {
		if n.Position != nil {
			positions[n.Name] = *n.Position
		}
	}
	return positions
}

// Leader returns the node that leads now. It waits up to a minute for one. Just after a fault, that may still be the
// old leader.
func (c *Cluster) Leader(t testing.TB) Node {
	t.Helper()
	poll := time.NewTicker(leaderPollInterval)
	defer poll.Stop()

	for start := time.Now(); time.Since(start) < leaderTimeout; <-poll.C {
		info := c.mustDo(t, map[string]any{"verb": "info"}).Info
		for _, n := range info.Nodes {
			if n.Name == info.Leader {
				return n.Node
			}
		}
	}
	t.Fatalf("no node was the leader within %v; for your own program, the scenario needs target.leader", leaderTimeout)
	return Node{}
}

// Act runs an operator action, such as "node.restart: {on: leader}", and returns when it is complete and verified.
func (c *Cluster) Act(t testing.TB, action string) {
	t.Helper()
	c.mustDo(t, map[string]any{"verb": "action", "action": action})
}

// Add injects a fault, and returns when it is active. The fault is an entry of a scenario's timeline without "at", such
// as "net.delay: {from: leader, add: 20ms}". Unless it has a length, it lasts until [Fault.Heal] or the end of t.
func (c *Cluster) Add(t testing.TB, fault string) *Fault {
	t.Helper()
	f := &Fault{cluster: c, ID: c.mustDo(t, map[string]any{"verb": "add", "fault": fault}).ID}
	if t.Name() != c.test.Name() {
		// The fault may have ended already. If the heal fails, the run's verdict says so.
		t.Cleanup(func() { _ = c.Do(context.Background(), f.request("remove"), nil) })
	}
	return f
}

// A Fault is a fault that [Cluster.Add] has injected.
type Fault struct {
	ID      string // such as f1
	cluster *Cluster
}

// Wait returns when brownout has verified that the fault takes effect. It fails the test if that takes too long.
func (f *Fault) Wait(t testing.TB) {
	t.Helper()
	f.cluster.mustDo(t, f.request("wait"))
}

// Heal ends the fault.
func (f *Fault) Heal(t testing.TB) {
	t.Helper()
	f.cluster.mustDo(t, f.request("remove"))
}

func (f *Fault) request(verb string) map[string]any { return map[string]any{"verb": verb, "id": f.ID} }
