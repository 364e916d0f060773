package net

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/stats"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/stamp"
)

// A Place is an endpoint of links: a node or the client.
type Place struct {
	Index int        // number of the endpoint's port on the virtual switch
	NetNS *os.File   // the endpoint's network namespace
	IP4   netip.Addr // static address; if zero, the address is derived from Index
}

// Places are a cluster's endpoints by name.
type Places map[string]Place

// Endpoint returns the switch port and the network namespace of the named endpoint.
func (p Places) Endpoint(name string) (int, *os.File, error) {
	at, ok := p[name]
	if !ok {
		return 0, nil, fmt.Errorf("no endpoint %q on the switch", name)
	}
	return at.Index, at.NetNS, nil
}

// A Path holds the latency, loss and goodput measured on one directed link.
type Path struct {
	From       string `json:"from"`
	To         string `json:"to"`
	Sent       int    `json:"sent"`
	Lost       int    `json:"lost"`
	Duplicated int    `json:"duplicated"`
	Overtaken  int    `json:"overtaken"` // number of probes that arrived out of order
	Damaged    int    `json:"damaged"`   // number of corrupted probes that no checksum caught
	Min        int64  `json:"min_ns"`
	P50        int64  `json:"p50_ns"`
	P90        int64  `json:"p90_ns"`
	P99        int64  `json:"p99_ns"`
	Max        int64  `json:"max_ns"`
	Deviation  int64  `json:"sd_ns"`
	// payload throughput of one TCP connection, in bits per second
	Goodput    float64 `json:"goodput_bits_per_s,omitempty"`
	Unmeasured string  `json:"goodput_why,omitempty"` // the reason if Goodput was not measured
	// Measured is the length of time over which Goodput was measured, in nanoseconds.
	Measured int64 `json:"goodput_over_ns,omitempty"`
	// number of retransmits of the connection that measured Goodput
	Retrans int `json:"goodput_retrans,omitempty"`
	// RTT is the round-trip time of the connection that measured Goodput, including the queueing that this connection
	// causes.
	RTT int64 `json:"goodput_rtt_ns,omitempty"`
}

// PathOptions configure [ProbePath]. A duration of 0 skips that measurement.
type PathOptions struct {
	Ping    time.Duration // duration of the one-way probes, in both directions at once
	Pace    int           // probes per second; default 200
	Goodput time.Duration // duration of a bulk TCP transfer, in each direction in turn
}

// ProbePath measures the links between two endpoints, in both directions.
func ProbePath(ctx context.Context, at Places, a, b string, opt PathOptions) ([]Path, error) {
	if a == b {
		return nil, fmt.Errorf("probe %s to itself: no link between them", a)
	}
	links := []fault.Link{{From: a, To: b}, {From: b, To: a}}
	var out []Path
	for _, l := range links {
		out = append(out, Path{From: l.From, To: l.To})
	}
	if opt.Ping > 0 {
		p, err := newProber(at, links, stamp.Flow{})
		if err != nil {
			return nil, err
		}
		defer p.close()
		perSecond := 2 * cmp.Or(opt.Pace, probeRate)
		p.start(float64(perSecond), func(n int) {
			if n < int(opt.Ping.Seconds()*float64(perSecond)) {
				p.send(n%2, probeSize, 1)
			}
		})
		if !clock.Sleep(ctx, opt.Ping) {
			return nil, ctx.Err()
		}
		p.awaitInFlight(ctx)
		for i := range out {
			p.mu.Lock()
			out[i].addProbeStats(p.sent[i])
			p.mu.Unlock()
		}
	}
	for i, l := range links {
		if opt.Goodput <= 0 {
			break
		}
		// Record the error and go on to the other link, since a link that carries no TCP is a valid result.
		if err := out[i].measureGoodput(ctx, at, l, opt.Goodput); err != nil {
			if ctx.Err() != nil {
				return out, context.Cause(ctx)
			}
			out[i].Unmeasured = err.Error()
		}
	}
	return out, nil
}

// awaitInFlight waits for the probes that are still in flight, as long as more of them keep arriving.
func (p *prober) awaitInFlight(ctx context.Context) {
	const quietTimeout = 300 * time.Millisecond
	last := -1
	at := time.Now()
	for time.Since(at) < quietTimeout && clock.Sleep(ctx, probeReadInterval) {
		p.read()
		p.mu.Lock()
		arrived := 0
		all := 0
		for _, ps := range p.sent {
			arrived += len(probeDelays(ps))
			all += len(ps)
		}
		p.mu.Unlock()
		if arrived == all {
			return
		}
		if arrived != last {
			last = arrived
			at = time.Now()
		}
	}
}

// addProbeStats fills in the counts and the latency statistics from the probes ps.
func (path *Path) addProbeStats(ps []probeRecord) {
	var latest time.Duration
	for _, p := range ps {
		path.Sent++
		switch {
		case p.lost():
			path.Lost++
			continue
		case p.arrivedWall < latest:
			path.Overtaken++
		}
		latest = max(latest, p.arrivedWall)
		if p.copies > 1 {
			path.Duplicated++
		}
		if p.corrupted {
			path.Damaged++
		}
	}
	ds := probeDelays(ps)
	at := func(q float64) int64 { return int64(stats.Quantile(ds, q)) }
	path.Min, path.P50, path.P90, path.P99, path.Max = at(0), at(0.5), at(0.9), at(0.99), at(1)
	path.Deviation = int64(fault.StdDev(ds))
}

// goodputDialTimeout is the timeout for connecting. The kernel retransmits a lost SYN after one second.
const goodputDialTimeout = 2500 * time.Millisecond

// measureGoodput sends on one TCP connection for length, and counts the bytes that the other end reads. It skips the
// first quarter of that time, because of slow start.
func (path *Path) measureGoodput(ctx context.Context, at endpointResolver, l fault.Link, length time.Duration) error {
	c, err := newTCPProbe(ctx, at, l)
	if err != nil {
		return err
	}
	defer c.close()
	c.dialTimeout = goodputDialTimeout
	near, far, err := c.connect(ctx)
	if err != nil {
		return fmt.Errorf("no connection within %s: %w", fault.FormatDuration(goodputDialTimeout), err)
	}
	defer near.Close()
	defer far.Close()

	// A rate limit applies only to ordinary traffic.
	if err := errors.Join(netns.SetTOS(near, netns.DefaultTOS), netns.SetTOS(far, netns.DefaultTOS)); err != nil {
		return err
	}

	end := time.Now().Add(length)
	if err := errors.Join(near.SetDeadline(end), far.SetDeadline(end)); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { near.Close(); far.Close() })()
	w := newTCPWatcher(at, []fault.Link{l})
	defer w.close()
	go sendTCP(near)
	begin := end.Add(-length * 3 / 4)
	var bytes int64
	var first, last time.Time
	for buf := make([]byte, 256<<10); ; {
		n, err := far.Read(buf)
		now := time.Now()
		if n > 0 && !first.IsZero() {
			bytes += int64(n)
			last = now
		}
		if n > 0 && first.IsZero() && now.After(begin) {
			first = now
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			break
		}
		if err != nil {
			return errors.Join(context.Cause(ctx), err)
		}
	}
	for _, conn := range w.conns() {
		if conn.Local.String() == near.LocalAddr().String() {
			path.Retrans = int(conn.Retrans)
			path.RTT = int64(conn.RTT)
		}
	}
	took := last.Sub(first)
	if took <= 0 {
		return fmt.Errorf("connected, but almost no data arrived within %s", fault.FormatDuration(length))
	}
	path.Goodput = 8 * float64(bytes) / took.Seconds()
	path.Measured = int64(took)
	return nil
}
