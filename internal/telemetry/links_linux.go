package telemetry

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"brownout/internal/run"
	"brownout/internal/sys/stamp"
)

const (
	// linkMagic is the first four bytes of every probe packet.
	linkMagic         = 0xb0b0_0002
	linkProbeSize     = 20      // probe size in bytes: magic, sender, receiver, send time
	linkBufferSize    = 1 << 16 // size in bytes of each socket's receive buffer
	maxProbesPerRound = 100     // at ten rounds a second, this is 1000 probes a second, which costs about 1 % of a CPU
)

// A LinkEndpoint is an endpoint of link probes: an address in a network namespace.
type LinkEndpoint struct {
	Name  string
	NetNS *os.File
	Addr  netip.Addr // IPv4
}

// LinkProber measures the one-way delay between all endpoints ten times a second. If there are more links than
// maxProbesPerRound, it probes them in rotation. A probe carries its send time and the receiving kernel timestamps it,
// so neither the nodes' programs nor a late reader affect the result.
type LinkProber struct {
	endpoints  []LinkEndpoint
	sockets    []*stamp.Socket
	links      []link  // links from each endpoint to every other, grouped by sender
	nextLink   int     // index of the next link to probe
	lastProbed []*link // links probed in the latest round
}

// A link holds the probe counters for one direction between two endpoints.
type link struct {
	from, to      int
	sent, arrived float64
	metricNames   *linkMetricNames // metric names for the destination
	delay         time.Duration    // one-way delay of the latest probe that arrived
	hasNewArrival bool             // whether a probe has arrived since the last sample
	wasProbed     bool             // whether a probe was sent in the previous round
}

// linkMetricNames holds the metric names for the links to one endpoint.
type linkMetricNames struct{ sent, arrived, delay string }

// NewLinkProber opens a socket at each endpoint.
func NewLinkProber(endpoints []LinkEndpoint) (l *LinkProber, err error) {
	l = &LinkProber{endpoints: endpoints}
	var names []linkMetricNames
	for _, b := range endpoints {
		name := func(metric string) string { return run.MetricName(metric, b.Name) }
		names = append(names, linkMetricNames{
			name(run.LinkProbesSent), name(run.LinkProbesArrived),
			name(run.LinkProbeLatency),
		})
	}
	for i, b := range endpoints {
		s, err := stamp.Open(b.NetNS, b.Addr, linkBufferSize)
		if err != nil {
			return nil, errors.Join(fmt.Errorf("measure links of %s: %w", b.Name, err), l.Close())
		}
		l.sockets = append(l.sockets, s)
		for j := range endpoints {
			if j != i {
				l.links = append(l.links, link{from: i, to: j, metricNames: &names[j]})
			}
		}
	}
	return l, nil
}

// Close closes the sockets.
func (l *LinkProber) Close() error {
	var errs []error
	for _, s := range l.sockets {
		errs = append(errs, s.Close())
	}
	return errors.Join(errs...)
}

// Sources returns one source per endpoint. They must be read in order, because reading the first source receives and
// sends the probes of all endpoints.
func (l *LinkProber) Sources() []Source {
	var all []Source
	for i, b := range l.endpoints {
		all = append(all, Source{
			Node: b.Name, Name: run.LinkSource,
			Read: func(context.Context) (map[string]float64, error) {
				if i == 0 {
					l.exchangeProbes()
				}
				return l.metrics(i), nil
			},
		})
	}
	return all
}

// exchangeProbes receives the probes that have arrived, and sends the next round of probes.
func (l *LinkProber) exchangeProbes() {
	for i := range l.links {
		l.links[i].hasNewArrival, l.links[i].wasProbed = false, len(l.links) <= maxProbesPerRound
	}
	for _, k := range l.lastProbed {
		k.wasProbed = true
	}
	l.lastProbed = l.lastProbed[:0]
	for to, s := range l.sockets {
		s.Receive(func(b []byte, at time.Duration) { l.recordArrival(to, b, at) })
	}
	b := make([]byte, linkProbeSize)
	for range min(len(l.links), maxProbesPerRound) {
		k := &l.links[l.nextLink]
		l.nextLink = (l.nextLink + 1) % len(l.links)
		k.sent++
		l.lastProbed = append(l.lastProbed, k)
		binary.BigEndian.PutUint32(b, linkMagic)
		binary.BigEndian.PutUint32(b[4:], uint32(k.from))
		binary.BigEndian.PutUint32(b[8:], uint32(k.to))
		binary.BigEndian.PutUint64(b[12:], uint64(time.Now().UnixNano()))
		l.sockets[k.from].Send(l.sockets[k.to].Addr(), [][]byte{b}) // a probe that cannot be sent counts as lost
	}
}

// recordArrival records a packet that arrived at an endpoint. It ignores packets that are not valid probes.
func (l *LinkProber) recordArrival(to int, b []byte, at time.Duration) {
	if len(b) != linkProbeSize || at == 0 || binary.BigEndian.Uint32(b) != linkMagic ||
		binary.BigEndian.Uint32(b[8:]) != uint32(to) {
		return
	}
	from := int(binary.BigEndian.Uint32(b[4:]))
	if from >= len(l.endpoints) || from == to {
		return
	}
	n := from*(len(l.endpoints)-1) + to
	if to > from {
		n--
	}
	k := &l.links[n]
	k.arrived++
	k.delay = max(0, at-time.Duration(binary.BigEndian.Uint64(b[12:])))
	k.hasNewArrival = true
}

// metrics returns the metrics of an endpoint's links, or nil if there are none. It includes only links on which a probe
// was just sent or received, so maxProbesPerRound also bounds the size of a round's samples.
func (l *LinkProber) metrics(from int) (v map[string]float64) {
	others := len(l.endpoints) - 1
	for _, k := range l.links[from*others : (from+1)*others] {
		if !k.hasNewArrival && !k.wasProbed {
			continue
		}
		if v == nil {
			v = make(map[string]float64, 3*others)
		}
		v[k.metricNames.sent] = k.sent
		v[k.metricNames.arrived] = k.arrived
		if k.hasNewArrival {
			v[k.metricNames.delay] = float64(k.delay)
		}
	}
	return v
}
