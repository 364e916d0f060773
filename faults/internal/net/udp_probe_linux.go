package net

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/sys/beat"
	"brownout/internal/sys/stamp"
)

// Probes are UDP datagrams between sockets in the namespaces at the ends of the impaired links. Each carries a sequence
// number. The arrival time comes from the receiving kernel (SO_TIMESTAMPNS), so it does not matter how late this
// process reads the probe. Send and arrival times both use the host's clock.
const (
	probeMagic      = 0xb0b0_0001
	probeHeaderSize = 12      // bytes of payload that identify the probe; the rest is a fixed pattern
	maxProbes       = 1 << 16 // default number of probes kept per link; older probes are discarded
	// time at the end of a measurement that is ignored, since probes are in flight
	inFlightMargin    = time.Millisecond
	probeReadInterval = 10 * time.Millisecond // interval at which received probes are read
	probeBufferSize   = 4 << 20               // size of the receive buffer, which holds the probes between two reads
	// Back-to-back probes of minSegmentedBytes or more in total are sent with few system calls, since a busy host would
	// otherwise interrupt them.
	minSegmentedBytes = 32 << 10
)

// A prober sends UDP probes on links and records their arrival. Each endpoint has one socket for all its links.
type prober struct {
	links   []fault.Link
	sockets map[string]probeSocket

	mu            sync.Mutex
	sent          [][]probeRecord // the probes sent on each link, oldest first
	maxKeptProbes int             // maximum number of probes in sent, per link
	firstSeq      []uint32        // sequence number of the oldest probe in sent, per link

	// maxCatchUpTicks is how many missed ticks are sent at once after this process was delayed.
	maxCatchUpTicks int

	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// An endpointResolver looks up the ends of links, which are nodes or the client, by name.
type endpointResolver interface {
	// Endpoint returns the port on the switch and the namespace of a node or of the client.
	Endpoint(name string) (index int, ns *os.File, err error)
	// addrs returns an endpoint's addresses as [cluster.Node.ReservedAddrs] does, or nil for an unknown name.
	addrs(name string) []netip.Addr
}

// newProber returns a prober with a socket at every endpoint of links. It opens the sockets concurrently.
func newProber(at endpointResolver, links []fault.Link, flow stamp.Flow) (_ *prober, err error) {
	p := &prober{
		links: links, sockets: map[string]probeSocket{},
		sent: make([][]probeRecord, len(links)), firstSeq: make([]uint32, len(links)), maxKeptProbes: maxProbes,
	}
	defer func() {
		if err != nil {
			p.close()
		}
	}()
	for _, l := range links {
		p.sockets[l.From] = nil
		p.sockets[l.To] = nil
	}
	names := slices.Collect(maps.Keys(p.sockets))
	sockets := make([]probeSocket, len(names))
	var g errgroup.Group
	for i, name := range names {
		g.Go(func() (err error) {
			if sockets[i], err = openProbeSocket(at, name, flow); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	}
	err = g.Wait()
	for i, name := range names {
		p.sockets[name] = sockets[i]
	}
	return p, err
}

// markTrains makes a rate limit spread out the prober's back-to-back packets. Call it before the first is sent.
func (p *prober) markTrains() error {
	for name, s := range p.sockets {
		if err := s.MarkTrains(); err != nil {
			return fmt.Errorf("mark the probes of %s: %w", name, err)
		}
	}
	return nil
}

// start starts two goroutines. One reads the probes that arrive. The other calls tick perSecond times per second, to
// send the probes of all links.
func (p *prober) start(perSecond float64, tick func(n int)) {
	ctx, cancel := context.WithCancel(context.Background())
	p.cancel = cancel
	p.wg.Go(func() {
		t := beat.New(probeReadInterval, 0)
		defer t.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-t.C:
				p.read()
			}
		}
	})

	// Use a plain ticker rather than beat.New, whose ticks are aligned. With aligned ticks, the probes of two meters on
	// one link would always collide.
	every := time.Duration(float64(time.Second) / perSecond)
	ticker := time.NewTicker(every)
	p.wg.Go(func() {
		defer ticker.Stop()
		due := time.Now().Add(every)
		for n := 0; ; {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			now := time.Now()
			for made := 0; made == 0 || (made <= p.maxCatchUpTicks && !due.After(now)); made++ {
				tick(n)
				n++
				due = due.Add(every)
			}
			if due.Before(now) {
				due = now // drop the remaining missed ticks
			}
		}
	})
}

// startSparse sends single probes on each link in turn, at a rate that does not disturb the nodes.
func (p *prober) startSparse() {
	const maxTotalRate = 1000
	p.start(float64(min(probeRate*len(p.links), maxTotalRate)), func(n int) { p.send(n%len(p.links), probeSize, 1) })
}

func (p *prober) close() {
	if p == nil {
		return
	}
	if p.cancel != nil {
		p.cancel()
	}
	p.wg.Wait()
	for _, s := range p.sockets {
		if s != nil {
			// close concurrently, since closing a packet socket waits for an RCU grace period
			p.wg.Go(func() { s.Close() })
		}
	}
	p.wg.Wait()
}

func wallNow() time.Duration { return time.Duration(time.Now().UnixNano()) }

// send sends count probes with size bytes of payload on link i, back to back, and returns the sequence number of the
// first. A probe that cannot be sent counts as lost.
func (p *prober) send(i, size, count int) uint32 {
	l := p.links[i]
	p.mu.Lock()
	if len(p.sent[i])+count > p.maxKeptProbes {
		p.sent[i] = append(p.sent[i][:0], p.sent[i][p.maxKeptProbes/2:]...)
		p.firstSeq[i] += uint32(p.maxKeptProbes / 2)
	}
	number := p.firstSeq[i] + uint32(len(p.sent[i]))
	all := make([]byte, size*count)
	frames := make([][]byte, count)
	for k := range frames {
		b := all[k*size : (k+1)*size]
		binary.BigEndian.PutUint32(b[0:], probeMagic)
		binary.BigEndian.PutUint32(b[4:], uint32(i))
		binary.BigEndian.PutUint32(b[8:], number+uint32(k))
		for j := probeHeaderSize; j < size; j++ {
			b[j] = patternByte(number+uint32(k), j)
		}
		frames[k] = b
	}
	now := time.Now()
	for range count {
		p.sent[i] = append(p.sent[i],
			probeRecord{sentAt: now, sentWall: time.Duration(now.UnixNano())})
	}
	p.mu.Unlock()
	p.sockets[l.From].send(p.sockets[l.To], all, frames)
	return number
}

// patternByte returns byte j of the payload of the probe with this sequence number. The pattern reveals corruption that
// the checksums missed.
func patternByte(number uint32, j int) byte { return byte(number) ^ byte(j*31) }

// read records all probes that have arrived.
func (p *prober) read() {
	for name, s := range p.sockets {
		s.Receive(func(d []byte, at time.Duration) { p.recordArrival(name, d, at) })
	}
}

// recordArrival records a datagram that arrived at the endpoint name. It ignores datagrams that are not this prober's
// probes, or that arrived at the wrong endpoint.
func (p *prober) recordArrival(name string, d []byte, at time.Duration) {
	if len(d) < probeHeaderSize || binary.BigEndian.Uint32(d) != probeMagic {
		return
	}
	if at == 0 {
		at = wallNow()
	}
	i, number := int(binary.BigEndian.Uint32(d[4:])), binary.BigEndian.Uint32(d[8:])
	p.mu.Lock()
	defer p.mu.Unlock()
	if i >= len(p.links) || p.links[i].To != name || number < p.firstSeq[i] ||
		number-p.firstSeq[i] >= uint32(len(p.sent[i])) {
		return
	}
	pr := &p.sent[i][number-p.firstSeq[i]]
	pr.copies++
	if pr.lost() || at < pr.arrivedWall {
		pr.arrivedWall = at
	}
	for j := probeHeaderSize; j < len(d); j++ {
		if d[j] != patternByte(number, j) {
			pr.corrupted = true
			return
		}
	}
}

// completedIn returns the probes of link i that were sent within one of the time ranges w, at least timeout before the
// end of that range. Including later probes would bias the result, since only the fast ones would arrive in time.
func (p *prober) completedIn(i int, w fault.Spans, timeout time.Duration) (out []probeRecord) {
	p.read()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pr := range p.sent[i] {
		if w.Contain(pr.sentAt, pr.sentAt.Add(timeout)) {
			out = append(out, pr)
		}
	}
	return out
}

// addrOf returns the main IPv4 address of a node or the client, or the zero address for an unknown name.
func addrOf(at endpointResolver, name string) netip.Addr { return cmp.Or(at.addrs(name)...) }

func (b *Bench) addrs(name string) []netip.Addr { return b.Cluster.ReservedAddrs(name) }

func (p Places) addrs(name string) []netip.Addr {
	at, ok := p[name]
	if !ok {
		return nil
	}
	return []netip.Addr{cmp.Or(at.IP4, network.IP4(at.Index)), network.IP6(at.Index)}
}
