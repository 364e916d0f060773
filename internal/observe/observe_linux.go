package observe

import (
	"context"
	"errors"
	"net/netip"
	"os"

	"brownout/internal/clock"
	"brownout/internal/run"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/proc"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/tracepoint"
	"brownout/internal/telemetry"
	"brownout/internal/telemetry/requests"
	"brownout/internal/telemetry/stacks"
)

// A Node is a set of processes to observe, such as one node. Only Name is required. If another field is nil, the
// metrics that depend on it are omitted.
type Node struct {
	Name  string
	Group string // the node's group; "" if all nodes are in the same group
	// Pids lists the processes. It may be called concurrently. The default lists the members of [Node.Cgroup].
	Pids   func() ([]int, error)
	Cgroup *cgroup.Reader
	NetNS  *os.File     // network namespace, for TCP statistics and link probes
	Addr   netip.Addr   // IPv4 address in NetNS for link probes; without it, no packet is sent
	Peer   []netip.Addr // addresses whose connections count as peer traffic, not client traffic
	// ReadStatements adds the SQL statements of the node's PostgreSQL backends to the stack samples.
	ReadStatements bool

	Metrics telemetry.MetricsFunc     // the program's own metrics
	Disk    telemetry.DiskMetricsFunc // slowfs metrics
	// DeriveFsyncMetrics derives fsync metrics from the result of [Node.Metrics].
	DeriveFsyncMetrics func(metrics map[string]float64) map[string]float64
}

// pidLister returns a function that lists the processes of s, or nil if s has no processes. Only the goroutine that
// owns files may call the function.
func (s Node) pidLister(files *proc.Reader) func() ([]int, error) {
	if s.Pids != nil || s.Cgroup == nil {
		return s.Pids
	}
	return func() ([]int, error) { return s.Cgroup.PidsBy(files) }
}

// SampleTelemetry emits telemetry of the nodes, the host and the extra sources until ctx ends.
func SampleTelemetry(
	ctx context.Context, sampler telemetry.Sampler, nodes []Node, host *telemetry.HostMonitor,
	emit func(run.Sample) error, extra ...telemetry.Source,
) (err error) {
	threads, noTracing := tracepoint.OpenThreads(len(nodes))
	if noTracing == nil { // without tracepoints, the sampled thread states are still available
		defer func() { err = errors.Join(err, threads.Close()) }()
	}
	return sampleWithThreads(ctx, sampler, nodes, threads, host, emit, extra...)
}

// sampleWithThreads is like [SampleTelemetry], but uses the given tracepoint counters, which have one group for each
// node. threads may be nil.
func sampleWithThreads(
	ctx context.Context, sampler telemetry.Sampler, nodes []Node, threads *tracepoint.ThreadTracer,
	host *telemetry.HostMonitor, emit func(run.Sample) error, extra ...telemetry.Source,
) (err error) {
	sampler.NewTicker = beat.NewTickChannel
	sources := append([]telemetry.Source{host.Source()}, extra...)
	sources[0].SkipTicks = 4 // sample the host only twice a second, since the kernel counts its CPU time in ticks

	// The number of peers sets each node's sampling rate, so list them all first.
	peers := map[netip.Addr]string{}
	for _, s := range nodes {
		for _, addr := range s.Peer {
			peers[addr] = s.Name
		}
	}

	groups := map[string]string{}
	var endpoints []telemetry.LinkEndpoint
	for i, s := range nodes {
		groups[s.Name] = s.Group
		if s.Addr.IsValid() {
			endpoints = append(endpoints, telemetry.LinkEndpoint{Name: s.Name, NetNS: s.NetNS, Addr: s.Addr})
		}
		files := proc.NewReader()
		defer files.Close()
		n := telemetry.Node{
			Name: s.Name, Pids: s.pidLister(files), NetNS: s.NetNS, Peers: peers,
			TargetMetrics: s.Metrics, Disk: s.Disk, DeriveFsyncMetrics: s.DeriveFsyncMetrics,
			SampleInterval: sampler.Interval,
			Tracepoints:    telemetry.TracepointGroup{Threads: threads, Group: i},
		}
		if n.Pids == nil {
			continue // the node has no processes, and is only an endpoint of link probes
		}
		if s.Cgroup != nil {
			n.Group = s.Cgroup
		}
		more, closeFiles, openErr := telemetry.NodeSources(n)
		if openErr != nil {
			return openErr
		}
		defer func() { err = errors.Join(err, closeFiles()) }()
		sources = append(sources, more...)
	}
	links, err := telemetry.NewLinkProber(endpoints)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, links.Close()) }()
	return sampler.Run(ctx, append(sources, links.Sources()...), func(sm run.Sample) error {
		sm.Group = groups[sm.Node]
		return emit(sm)
	})
}

// LoadSymbols loads the symbol tables of the nodes' programs. Loading is slow, so call LoadSymbols before measuring.
func LoadSymbols(nodes []Node) *symbols.Symbolizer {
	return stacks.LoadSymbols(toStackNodes(nodes, nil))
}

// AddSymbols is like [LoadSymbols], for a symbolizer that already has the kernel's symbols.
func AddSymbols(to *symbols.Symbolizer, nodes []Node) {
	stacks.AddSymbols(to, toStackNodes(nodes, nil))
}

// SampleStacks emits stack samples of the nodes until ctx ends, and returns the number of records that the kernel
// dropped. The error matches [errors.ErrUnsupported] if the host does not allow stack sampling. tracer may be nil.
func SampleStacks(
	ctx context.Context, c clock.Clock, nodes []Node, names *symbols.Symbolizer, tracer *requests.Tracer,
	rate stacks.Rate, emit func(run.StackSample) error,
) (lost uint64, err error) {
	files := proc.NewReader()
	defer files.Close()
	sampler, err := stacks.Open(c, toStackNodes(nodes, files), names, rate)
	if err != nil {
		return 0, err
	}
	sampler.IsServingRequest = tracer.IsServingRequest
	sampler.RequestGoroutines = tracer.RequestGoroutines
	statements := sampleStatements(ctx, nodes)
	defer statements.stop()
	err = sampler.Run(ctx, func(sample run.StackSample) error {
		statements.addTo(&sample)
		return emit(sample)
	})
	return sampler.Lost(), errors.Join(err, sampler.Close())
}

func toStackNodes(observed []Node, files *proc.Reader) (nodes []stacks.Node) {
	for _, s := range observed {
		if pids := s.pidLister(files); pids != nil {
			nodes = append(nodes, stacks.Node{Name: s.Name, Pids: pids})
		}
	}
	return nodes
}
