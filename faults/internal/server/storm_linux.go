package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/process"
	"brownout/internal/clock"
	"brownout/internal/sys/proc"
	"brownout/kvserver"
)

// GCStormRequestOf converts the parameters of gc.storm to a request for the target. It fails if the requested heap
// exceeds half of the host's available memory.
func GCStormRequestOf(d fault.Dose) (kvserver.StormRequest, error) {
	req := kvserver.StormRequest{
		HeapBytes: int64(d.Float("heap_bytes")), GOGC: int64(d.Float("gogc")),
		AllocPerS: int64(d.Float("alloc_bytes_per_s")), LimitBytes: int64(d.Float("limit_bytes")),
	}
	if req.HeapBytes <= 0 || req.GOGC <= 0 {
		return req, fmt.Errorf("gc.storm with a heap of %d bytes and GOGC %d: both must be above 0", req.HeapBytes,
			req.GOGC)
	}
	m, err := proc.ReadMemInfo()
	if err != nil {
		return req, err
	}
	if maxHeap := int64(m.Available / 2); req.HeapBytes > maxHeap {
		return req, fmt.Errorf("heap of %d MiB: the maximum is %d MiB, half of this host's available memory",
			req.HeapBytes>>20, maxHeap>>20)
	}
	return req, nil
}

func (b *Bench) injectGCStorm(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return b.Storms.Inject(ctx, site.Nodes, d, GCStormRequestOf)
}

// setGCStorm sends a node the latest of its GC storm requests, or an empty request if there is none.
func (b *Bench) setGCStorm(ctx context.Context, node string, requests []kvserver.StormRequest) error {
	var last kvserver.StormRequest
	if len(requests) > 0 {
		last = requests[len(requests)-1]
	}
	if err := admin.PostWithRetry(ctx, b.Bench, node, "/fault/gcstorm", last); err != nil {
		return fmt.Errorf("request a GC storm on %s: %w", node, err)
	}
	return nil
}

// A gcStormMeter measures a GC storm (very frequent garbage collection of a large heap) by the RSS that the kernel
// reports, the runtime's GC cycles and the gaps between pings.
type gcStormMeter struct {
	bench     *Bench
	nodeNames []string
	request   kvserver.StormRequest

	liveness.Monitors
	baseline    []gcSample
	lastSamples []gcSample // the samples of the latest Measure
	baselineEnd time.Time
	ballast     ballastTracker
}

func newGCStormMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	ask, err := GCStormRequestOf(d)
	return &gcStormMeter{bench: b, nodeNames: site.Nodes, request: ask, ballast: ballastTracker{}}, err
}

func sampleGC(ctx context.Context, n *cluster.Node) (gcSample, error) {
	l := gcSample{TakenAt: time.Now()}
	acc, err := process.GCStatsOf(ctx, n)
	if err != nil {
		return l, fmt.Errorf("read the GC statistics of %s: %w", n.Name(), err)
	}
	l.Cycles = acc.Cycles
	var m kvserver.Metrics
	if err := admin.NewClient(n).Call(ctx, http.MethodGet, "/metrics", nil, &m); err != nil {
		return l, fmt.Errorf("read the scannable heap of %s: %w", n.Name(), err)
	}
	l.ScanBytes = int64(m.Runtime.ScanBytes)
	l.GOGC = m.Runtime.GOGC

	if cluster.Serves(n.Target(), "/collector") { // A JVM has no such settings.
		var settings kvserver.Collector
		if err := admin.NewClient(n).Call(ctx, http.MethodGet, "/collector", nil, &settings); err != nil {
			return l, fmt.Errorf("read the GC settings of %s: %w", n.Name(), err)
		}
		l.HasMemoryLimit = settings.MemoryBytes != math.MaxInt64
	}

	if l.CPUTime, err = n.Group().CPUUsage(); err != nil {
		return l, err
	}
	l.RSS, err = residentBytes(n)
	return l, err
}

// residentBytes returns the total RSS of a node's processes.
func residentBytes(n *cluster.Node) (sum int64, err error) {
	pids, err := n.Pids()
	for _, pid := range pids {
		st, err := proc.ReadStatus(pid)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return 0, err
		}
		sum += int64(st.RSSBytes)
	}
	return sum, err
}

func (m *gcStormMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	m.Signal = liveness.PingSignal
	if err := m.Start(ctx, m.bench.Bench, m.nodeNames, liveness.CoarseSampleInterval,
		liveness.MaxHealthyGap); err != nil {
		return fault.Reading{}, err
	}
	for _, n := range m.Nodes {
		l, err := sampleGC(ctx, n)
		if err != nil {
			return fault.Reading{}, err
		}
		m.baseline = append(m.baseline, l)
	}
	m.baselineEnd = time.Now()
	m.lastSamples = slices.Clone(m.baseline)
	return fault.Reading{Values: map[string]any{"resident_bytes": m.baseline[0].RSS}}, nil
}

// stormSampleLeadTime is how long before the end of a measurement the nodes are sampled. They reply slowly during a GC
// storm, and a late reply would show their state after the heal.
const stormSampleLeadTime = 400 * time.Millisecond

// sampleAll samples all nodes concurrently.
func (m *gcStormMeter) sampleAll(ctx context.Context) ([]gcSample, error) {
	all := make([]gcSample, len(m.Nodes))
	errs := make([]error, len(m.Nodes))
	var wg sync.WaitGroup
	for i, n := range m.Nodes {
		wg.Go(func() { all[i], errs[i] = sampleGC(ctx, n) })
	}
	wg.Wait()
	return all, errors.Join(errs...)
}

func (m *gcStormMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	if at, ok := ctx.Deadline(); ok {
		left := time.Until(at)
		clock.Sleep(ctx, left-min(stormSampleLeadTime, left/3))
	} else {
		<-ctx.Done()
	}
	readCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	all, err := m.sampleAll(readCtx)
	<-ctx.Done()
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.request.HeapBytes = int64(d.Float("heap_bytes"))
	m.request.GOGC = int64(d.Float("gogc"))

	var nodes []stormNode
	for i, now := range all {
		pings := m.Sample(i, m.baselineEnd)
		nodes = append(nodes, stormNode{
			Name:           pings.Name,
			Baseline:       m.baseline[i],
			Previous:       m.lastSamples[i],
			Now:            now,
			Elapsed:        now.TakenAt.Sub(m.baselineEnd),
			LongestPingGap: liveness.LongestGap(pings.Gaps),
			TypicalPingGap: pings.TypicalGap,
		})
	}
	m.lastSamples = all
	return fault.Judge(judgeStorm, nodes, d)
}

func (m *gcStormMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	var from []gcSample
	for _, n := range m.Nodes {
		l, err := sampleGC(ctx, n)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		from = append(from, l)
	}
	r, a, err := m.CheckAlive(ctx, liveness.MaxHealthyGap)
	if err != nil || !a.Yes {
		return r, a, err
	}
	for i, n := range m.Nodes {
		now, err := sampleGC(ctx, n)
		if err != nil {
			return r, fault.Answer{}, err
		}
		r, a, err = fault.JudgeHeal(judgeStormHeal, stormHealSamples{
			Name: n.Name(), Request: m.request,
			Baseline: m.baseline[i], During: m.lastSamples[i], From: from[i], Now: now,
			PingValues: r.Values, PingSummary: a.Why,
		})
		if !a.Yes {
			return r, a, err
		}
	}
	return r, a, nil
}

func (m *gcStormMeter) Close() error { m.Stop(); return nil }

// Undone returns a reason if the extra heap that the fault requests is no longer in memory after it has been seen
// there, and "" otherwise.
func (m *gcStormMeter) Undone(_ context.Context, d fault.Dose) string {
	heap := d.Float("heap_bytes")
	for i, n := range m.Nodes {
		startCount := n.Lives()
		if !n.Running() {
			continue
		}
		rss, err := residentBytes(n)
		if err != nil {
			continue
		}
		if why := m.ballast.describeLoss(n.Name(), startCount, float64(rss-m.baseline[i].RSS), heap); why != "" {
			return why
		}
	}
	return ""
}
