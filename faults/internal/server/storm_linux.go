package server

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/faults/internal/liveness"
	"brownout/faults/internal/process"
	"brownout/internal/run"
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
	// for each node, how often it had been started when Undone last saw the requested heap in memory
	heapSeenAtStartCount map[string]int
}

// A gcSample is the state of a node's memory and garbage collector at one time.
type gcSample struct {
	takenAt   time.Time
	rss       int64
	scanBytes int64 // bytes of heap that the GC scans for pointers
	cycles    int64
	gogc      uint64
	cpuTime   time.Duration // total CPU time of the node
}

func newGCStormMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	ask, err := GCStormRequestOf(d)
	return &gcStormMeter{bench: b, nodeNames: site.Nodes, request: ask}, err
}

func sampleGC(ctx context.Context, n *cluster.Node) (gcSample, error) {
	l := gcSample{takenAt: time.Now()}
	acc, err := process.GCStatsOf(ctx, n)
	if err != nil {
		return l, fmt.Errorf("read the GC statistics of %s: %w", n.Name(), err)
	}
	l.cycles = acc.Cycles
	var m kvserver.Metrics
	if err := admin.NewClient(n).Call(ctx, http.MethodGet, "/metrics", nil, &m); err != nil {
		return l, fmt.Errorf("read the scannable heap of %s: %w", n.Name(), err)
	}
	l.scanBytes = int64(m.Runtime.ScanBytes)
	l.gogc = m.Runtime.GOGC
	if l.cpuTime, err = n.Group().CPUUsage(); err != nil {
		return l, err
	}
	l.rss, err = residentBytes(n)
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
	if err := m.Start(ctx, m.bench.Bench, m.nodeNames, liveness.DefaultSampleInterval,
		10*liveness.DefaultSampleInterval); err != nil {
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
	return fault.Reading{Values: map[string]any{"resident_bytes": m.baseline[0].rss}}, nil
}

// Thresholds for verifying a GC storm. The scannable heap must grow by the ballast (the heap that the fault requests),
// the ballast must be resident, and GC cycles must be frequent.
const (
	ballastRelTolerance = 0.1
	ballastAbsTolerance = 4 << 20
	rssToleranceBytes   = 48 << 20 // bytes of memory that the runtime may not have released yet after a heal
	minStormGCRate      = 1.0      // smallest number of GC cycles per second that counts as a storm
	// minStormCPU is the CPU usage, as a fraction of one CPU, that also proves a GC storm. It is needed when GC cycles
	// take too long to reach minStormGCRate.
	minStormCPU = 0.25
)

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
		fault.Sleep(ctx, left-min(stormSampleLeadTime, left/3))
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
	heap := d.Float("heap_bytes")
	m.request.HeapBytes = int64(heap)
	m.request.GOGC = int64(d.Float("gogc"))
	values := map[string]any{}
	var bad, whys []string
	for i, n := range m.Nodes {
		now := all[i]
		was := m.baseline[i]
		took := now.takenAt.Sub(m.baselineEnd).Seconds()
		rssGrowth := float64(now.rss - was.rss)
		scanGrowth := float64(now.scanBytes - was.scanBytes)
		cycles := float64(now.cycles-was.cycles) / took
		cpu := 100 * (now.cpuTime - was.cpuTime).Seconds() / took
		gaps, usual, _ := m.NodeMonitors[i].State(m.baselineEnd)
		worst := liveness.LongestGap(gaps)
		values["resident_bytes"] = int64(rssGrowth)
		values["heap_bytes"] = int64(scanGrowth)
		values["cycles_per_s"] = fault.Round1(cycles)
		values["n"] = int(now.cycles - was.cycles)
		values["cpu_percent"] = fault.Round1(cpu)
		values["gap_max_ns"] = int64(worst)
		values["gap_p50_ns"] = int64(usual)
		whys = append(whys, fmt.Sprintf("%s: scannable heap %+.1f MiB (requested +%.0f MiB); RSS %+.0f MiB, %.1f GC "+
			"cycles/s (n=%d), CPU %.0f%%, longest ping gap %s", n.Name(), scanGrowth/(1<<20), heap/(1<<20),
			rssGrowth/(1<<20),
			cycles, now.cycles-was.cycles, cpu, fault.FormatDuration(worst)))
		// The next GC cycle also scans what the node allocates between two cycles.
		allocBetweenCycles := d.Float("gogc") / 100 * heap
		if off := scanGrowth - heap; off < -max(ballastRelTolerance*heap, ballastAbsTolerance) ||
			off > max(ballastRelTolerance*heap, ballastAbsTolerance)+allocBetweenCycles ||
			rssGrowth < (1-ballastRelTolerance)*heap {
			bad = append(bad, n.Name()+": the heap growth does not match the requested ballast")
			// If the heap is still growing, the measurement was too short.
			if rssGrowth < (1-ballastRelTolerance)*heap &&
				float64(now.rss-m.lastSamples[i].rss) > ballastRelTolerance*rssGrowth {
				values = run.MarkTooShort(values,
					fault.EstimateSamplingTime(now.takenAt.Sub(m.baselineEnd), max(rssGrowth, heap/10), 2*heap))
			}
		}
		if now.gogc != uint64(d.Float("gogc")) {
			bad = append(bad, fmt.Sprintf("%s: GOGC is %d (requested %v)", n.Name(), now.gogc, d.Float("gogc")))
		}
		// Also check the recent rate, since the overall mean could hide that the storm has ended.
		recentRate := float64(now.cycles-m.lastSamples[i].cycles) / now.takenAt.Sub(m.lastSamples[i].takenAt).Seconds()
		busy := (now.cpuTime - m.lastSamples[i].cpuTime).Seconds() / now.takenAt.Sub(m.lastSamples[i].takenAt).Seconds()
		m.lastSamples[i] = now
		if min(cycles, recentRate) < minStormGCRate && (cycles == 0 || busy < minStormCPU) {
			bad = append(bad, fmt.Sprintf("%s: too few GC cycles for a storm: %.1f/s overall, %.1f/s recently",
				n.Name(), cycles, recentRate))
		}
	}
	return fault.AnswerFromDeviations(values, strings.Join(whys, "; "), bad)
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
	r, a, err := m.CheckAlive(ctx, 25*liveness.DefaultSampleInterval)
	if err != nil || !a.Yes {
		return r, a, err
	}
	for i, n := range m.Nodes {
		now, err := sampleGC(ctx, n)
		if err != nil {
			return r, fault.Answer{}, err
		}
		r.Values["heap_bytes"] = now.rss - m.baseline[i].rss
		r.Values["cycles"] = now.cycles - from[i].cycles
		still, known := describeStormRemains(m.request, m.baseline[i], m.lastSamples[i], from[i], now)
		if still != "" {
			return r, fault.Answer{Why: n.Name() + ": " + still}, nil
		}
		if !known {
			return fault.AnswerUnknown(run.CauseProbeStarved, r.Values,
				"%s: the requested GOGC equals the node's own, and the GC had not scanned the ballast yet", n.Name())
		}
	}
	return r, a, nil
}

// describeStormRemains describes the signs of a GC storm that remain between the samples from and now, or returns "".
//
// On a host that is starved of CPU, even an active storm has few GC cycles and little extra heap. An empty result is
// therefore conclusive (known is true) only if GOGC or the scannable heap has changed back.
func describeStormRemains(
	request kvserver.StormRequest, before, during, from, now gcSample,
) (remains string, known bool) {
	switch {
	case now.cycles-from.cycles > 3:
		return fmt.Sprintf("still %d GC cycles in %s", now.cycles-from.cycles,
			fault.FormatDuration(now.takenAt.Sub(from.takenAt))), true
	case now.rss-before.rss > rssToleranceBytes:
		return fmt.Sprintf("RSS is still %d MiB above baseline", (now.rss-before.rss)>>20), true
	case now.gogc == math.MaxUint64 && before.gogc != now.gogc: // the runtime's value for GOGC=off
		return "the GC is still off while the ballast grows", true
	case now.gogc != uint64(request.GOGC):
		return "", true
	case before.gogc != now.gogc:
		return fmt.Sprintf("GOGC is still %d, not %d", now.gogc, before.gogc), true
	case during.scanBytes-before.scanBytes < request.HeapBytes/2:
		return "", false
	case during.scanBytes-now.scanBytes < request.HeapBytes/2:
		return fmt.Sprintf("the scannable heap is still %d MiB above baseline",
			(now.scanBytes-before.scanBytes)>>20), true
	}
	return "", true
}

func (m *gcStormMeter) Close() error { m.Stop(); return nil }

// Undone returns a reason if the extra heap that the fault requests is no longer in memory after it has been seen
// there, and "" otherwise.
func (m *gcStormMeter) Undone(_ context.Context, d fault.Dose) string {
	heap := d.Float("heap_bytes")
	if m.heapSeenAtStartCount == nil {
		m.heapSeenAtStartCount = map[string]int{}
	}
	for i, n := range m.Nodes {
		startCount := n.Lives() // after a restart by another fault, the heap has to grow again
		if !n.Running() {
			continue
		}
		rss, err := residentBytes(n)
		if err != nil {
			continue
		}
		switch rssGrowth := float64(rss - m.baseline[i].rss); {
		case rssGrowth >= (1-ballastRelTolerance)*heap:
			m.heapSeenAtStartCount[n.Name()] = startCount
		case m.heapSeenAtStartCount[n.Name()] == startCount && rssGrowth < heap/2:
			return fmt.Sprintf("%s's RSS is %.1f MiB above baseline (requested %.0f MiB)", n.Name(), rssGrowth/(1<<20),
				heap/(1<<20))
		}
	}
	return ""
}
