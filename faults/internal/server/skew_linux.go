package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/clock"
	"brownout/faults/internal/fault"
	runclock "brownout/internal/clock"
	"brownout/internal/sys/tracer"
	"brownout/kvserver"
)

// skewRequestOf converts the parameters of clock.skew to a request for the target.
func skewRequestOf(d fault.Dose) (kvserver.ClockRequest, error) {
	rate := d.Float("rate") / 100
	if d.String("direction") == "back" {
		rate = -rate
	}
	r := kvserver.ClockRequest{OffsetNS: int64(clock.RequestedOffset(d)), Rate: rate}
	switch {
	case (r.OffsetNS == 0) == (r.Rate == 0):
		return r, errors.New("clock.skew: set either add or rate")
	case r.Rate <= -1:
		return r, fault.ErrorWithRemedy("use less than 100%", "a drift of -%v%% would stop or reverse the clock",
			d.Float("rate"))
	}
	return r, nil
}

func (b *Bench) injectSkew(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	nodes, err := b.Nodes(site.Nodes)
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(nodes, lacksClockEndpoint) { // some nodes run a program that cannot skew its own clock
		return b.injectExternalSkew(ctx, site, d)
	}
	return b.skews.Inject(ctx, site.Nodes, d, skewRequestOf)
}

func lacksClockEndpoint(n *cluster.Node) bool { return !cluster.Serves(n.Target(), "/fault/clock") }

func (*Bench) probeExternalSkew(ctx context.Context) error { return cluster.ProbeWallClock(ctx) }

// injectExternalSkew skews the wall clock of the nodes' processes from outside, for targets that cannot do it
// themselves.
func (b *Bench) injectExternalSkew(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	return clock.BenchOf(b.Bench).Walls.Inject(ctx, site.Nodes, d, externalSkewOf)
}

func externalSkewOf(d fault.Dose) (tracer.Skew, error) {
	r, err := skewRequestOf(d)
	s := tracer.Skew{Offset: time.Duration(r.OffsetNS), Rate: r.Rate}
	return s, errors.Join(err, clock.ValidateSkew(s))
}

// A clockDrift is the offset that a node's clock has accumulated while it ran at a wrong rate. A real clock keeps its
// offset when a process restarts, so the offset is passed on to the next process.
type clockDrift struct {
	startCount    int // how often the node had been started when it last got a request
	offsetAtStart time.Duration
	accumulated   time.Duration // offset that had accumulated by the time updatedAt
	rate          float64
	updatedAt     time.Time
}

// setSkew sends a node the combined offset and rate of all its active clock.skew faults.
func (b *Bench) setSkew(ctx context.Context, n *cluster.Node, requests []kvserver.ClockRequest) error {
	var sum kvserver.ClockRequest
	for _, r := range requests {
		sum.OffsetNS += r.OffsetNS
		sum.Rate += r.Rate
	}
	now := time.Now()
	d := clockDrift{}
	if was, ok := b.drifts[n.Name()]; ok && sum.Rate != 0 {
		d = was
		d.accumulated += time.Duration(d.rate * float64(now.Sub(d.updatedAt)))
	}
	if startCount := n.Lives(); d.startCount != startCount {
		d.startCount = startCount
		d.offsetAtStart = d.accumulated
	}
	d.rate = sum.Rate
	d.updatedAt = now
	sum.OffsetNS += int64(d.offsetAtStart) // the process itself tracks the drift since it started
	if err := admin.PostWithRetry(ctx, b.Bench, n.Name(), "/fault/clock", sum); err != nil {
		return err
	}
	b.drifts[n.Name()] = d
	return nil
}

// A skewMeter measures the nodes' wall clocks. It requests the time from kvserver as a client does. For other programs,
// it makes their processes read the clock.
type skewMeter struct {
	bench        *Bench
	nodes        []*cluster.Node
	baseline     []clock.Sample
	firstSamples []clock.Sample // the first samples since the fault became active
	lastMeasured time.Time      // when the latest Measure ended
	lastValues   fault.Reading  // the values that the latest Measure returned
	lastVerdict  fault.Answer   // the verdict that the latest Measure returned

	requestedOffset time.Duration // of the latest measurement; 0 for a drift
}

func newSkewMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	if _, err := skewRequestOf(d); err != nil {
		return nil, err
	}
	nodes, err := b.Nodes(site.Nodes)
	return &skewMeter{bench: b, nodes: nodes}, err
}

// readClock reads the clock of node i.
func (m *skewMeter) readClock(ctx context.Context, i int) (clock.Sample, error) {
	if lacksClockEndpoint(m.nodes[i]) {
		return clock.BenchOf(m.bench.Bench).ReadWallClockOffset(ctx, m.nodes[i])
	}
	addr := m.bench.ClientAddr(m.nodes[i])
	c, err := m.bench.Cluster.DialNode(ctx, addr)
	// Another fault may have killed the node, so wait for its restart.
	for errors.Is(err, syscall.ECONNREFUSED) && runclock.Sleep(ctx, admin.RetryInterval) {
		c, err = m.bench.Cluster.DialNode(ctx, addr)
	}
	if err != nil {
		return clock.Sample{}, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	in := bufio.NewReader(c)
	return clock.ReadOffset(ctx, func() int64 { return time.Now().UnixNano() }, func(context.Context) (int64, error) {
		if _, err := c.Write([]byte("*1\r\n$4\r\nTIME\r\n")); err != nil {
			return 0, err
		}
		return readTimeReply(in)
	})
}

// countActiveSkews returns the number of active clock.skew faults on the meter's nodes. It waits for a change that is
// in progress.
func (m *skewMeter) countActiveSkews() (count int) {
	for _, n := range m.nodes {
		count += m.bench.skews.NumFaults(n.Name()) + clock.BenchOf(m.bench.Bench).Walls.NumFaults(n.Name())
	}
	return count
}

// readAllClocks reads the clock of every node.
func (m *skewMeter) readAllClocks(ctx context.Context) ([]clock.Sample, error) {
	samples := make([]clock.Sample, len(m.nodes))
	for i, n := range m.nodes {
		var err error
		if samples[i], err = m.readClock(ctx, i); err != nil {
			return nil, fmt.Errorf("read the time of %s: %w", n.Name(), err)
		}
	}
	return samples, nil
}

// readTimeReply reads the reply to TIME, an array of seconds and microseconds, and returns it in nanoseconds.
func readTimeReply(in *bufio.Reader) (int64, error) {
	var fields []string
	for range 5 {
		line, err := in.ReadString('\n')
		if err != nil {
			return 0, err
		}
		line = strings.TrimRight(line, "\r\n")
		if strings.HasPrefix(line, "-") {
			return 0, fmt.Errorf("TIME: %s", line[1:])
		}
		fields = append(fields, line)
	}
	sec, err1 := strconv.ParseInt(fields[2], 10, 64)
	usec, err2 := strconv.ParseInt(fields[4], 10, 64)
	if fields[0] != "*2" || err1 != nil || err2 != nil || usec < 0 || usec >= 1e6 {
		return 0, fmt.Errorf("TIME: malformed reply %q", fields)
	}
	return sec*1e9 + usec*1e3, nil
}

func (m *skewMeter) Baseline(ctx context.Context) (fault.Reading, error) {
	var err error
	if m.baseline, err = m.readAllClocks(ctx); err != nil {
		return fault.Reading{}, err
	}
	return fault.Reading{Values: map[string]any{"off_ns": int64(m.baseline[0].Off)}}, nil
}

func (m *skewMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	request, err := skewRequestOf(d)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	m.requestedOffset = time.Duration(request.OffsetNS)
	if ctx.Err() != nil && m.lastVerdict.Yes { // another fault on this clock left no time for a new sample
		return m.lastValues, m.lastVerdict, nil
	}
	active := m.countActiveSkews()
	began := time.Now()
	now, err := m.readAllClocks(ctx)
	if err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	// A gap between two calls of Measure means that the fault was inactive, so start over.
	if m.firstSamples == nil || began.Sub(m.lastMeasured) > fault.WatchInterval {
		m.firstSamples = now
	}
	// Take a last sample just before the deadline, at which the fault ends. If another fault on this clock ends ctx
	// early, the sample above is used.
	if end, ok := ctx.Deadline(); ok && runclock.Sleep(ctx, time.Until(end)-3*time.Since(began)) {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		switch latest, err := m.readAllClocks(last); {
		case m.countActiveSkews() != active: // a heal happened during the sample, so discard it
		case err != nil:
			return fault.Reading{}, fault.Answer{}, err
		default:
			now = latest
		}
	}
	<-ctx.Done() // returning early would signal that the measurement is complete

	s := skewSamples{Request: request}
	for i, n := range m.nodes {
		node := skewedNode{Name: n.Name(), Baseline: m.baseline[i], First: m.firstSamples[i], Last: now[i]}
		s.Nodes = append(s.Nodes, node)
	}
	if !s.needsSecondSample() {
		m.lastMeasured = time.Now()
	}

	reading, answer, err := fault.Judge(judgeSkew, s, d)
	if err == nil {
		m.lastValues = reading
		m.lastVerdict = answer
	}
	return reading, answer, err
}

func (m *skewMeter) Healed(ctx context.Context) (r fault.Reading, a fault.Answer, err error) {
	for i, n := range m.nodes {
		s := skewedNode{Name: n.Name(), Baseline: m.baseline[i], HealedOffset: m.requestedOffset}
		if s.Last, err = m.readClock(ctx, i); err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		r, a, err = fault.JudgeHeal(judgeSkewHeal, s)
		if !a.Yes {
			break
		}
	}
	return r, a, err
}

func (m *skewMeter) Close() error { return nil }
