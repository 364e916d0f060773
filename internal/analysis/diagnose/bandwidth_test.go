package diagnose

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"brownout/internal/run"
)

// A simulatedLink is the direction from n1 to n2. It is healthy for 3 s, and then impaired for 5 s.
type simulatedLink struct {
	messagesPerS float64 // of 1 kB each
	isEven       bool    // whether the messages are evenly spaced, and not a Poisson process
	bytesPerS    float64 // the limit; 0 for none
	queueNS      float64 // the longest wait in the queue; 0 for no bound

	// delay returns the delay in ms at the given second of the impairment. It may be nil.
	delay func(second float64, random *rand.Rand) float64
}

var simulatedBaseline, simulatedImpairment = run.Span{End: 3e9}, run.Span{Start: 3e9, End: 8e9}

// observe returns the probes' delays every 100 ms, and the bytes that n2 received every 500 ms.
func (l simulatedLink) observe(seed uint64) *Observations {
	random := rand.New(rand.NewPCG(seed, 1))
	var busyUntil float64
	send := func(at, bytes float64) (arrival float64) {
		const healthyDelay = 10e3
		if !simulatedImpairment.Contains(int64(at)) {
			return at + healthyDelay
		}

		arrival = at + healthyDelay
		if l.bytesPerS > 0 {
			arrival = max(at, busyUntil) + 1e9*bytes/l.bytesPerS + healthyDelay
		}
		if l.bytesPerS > 0 && bytes > probeFrameBytes {
			busyUntil = arrival - healthyDelay
		}
		if l.delay != nil {
			arrival += 1e6 * max(l.delay((at-float64(simulatedImpairment.Start))/1e9, random), 0)
		}
		return arrival
	}

	delays := &series{}
	var arrivals []float64
	var nextMessage float64
	for probe := 0.0; probe < float64(simulatedImpairment.End); probe += 99e6 + 2e6*random.Float64() {
		for nextMessage < probe {
			if l.queueNS == 0 || busyUntil-nextMessage < l.queueNS {
				arrivals = append(arrivals, send(nextMessage, 1000))
			}
			gap := random.ExpFloat64()
			if l.isEven {
				gap = 1
			}
			nextMessage += gap * 1e9 / l.messagesPerS
		}
		delays.add(int64(probe), send(probe, probeFrameBytes)-probe+5e3*random.Float64())
	}

	slices.Sort(arrivals)
	received := &series{isCounter: true}
	for at := int64(0); at <= simulatedImpairment.End; at += 500e6 {
		count, _ := slices.BinarySearch(arrivals, float64(at))
		received.add(at, 1000*float64(count))
	}
	return &Observations{nodes: metricsByNode{
		"n1": {"link.to_n2_ns": delays},
		"n2": {"tcp.interface_received_bytes": received},
	}}
}

// adviceFor returns the suspect for n1's links in the simulated impairment, with its queue and its remedy.
func adviceFor(o *Observations) run.Suspect {
	f := findingBetween(nil, clusterBreakdown(1, nil))
	f.Span, f.baselineSpan = simulatedImpairment, simulatedBaseline
	r := &row{delaySite: delaySite{state: run.OnLink, node: "n1"}}

	o.explainLinkDelays(f, r)
	return o.describeCause(f, []*row{r})
}

func TestBandwidthIsNamedOnlyIfTheTrafficFillsTheLink(t *testing.T) {
	const full, long, neither = "raise the link's bandwidth", "closer", "compare the link's traffic"

	fixed := func(float64, *rand.Rand) float64 { return 100 }
	short := func(s float64, _ *rand.Rand) float64 { return 900 * float64(btoi(s > 1.2 && s < 2.7)) }
	steps := func(s float64, _ *rand.Rand) float64 { return 15 * float64(1+int(4*s)) }
	ramp := func(s float64, _ *rand.Rand) float64 { return 130 + 54*s }
	jitter := func(_ float64, r *rand.Rand) float64 { return 5 + 90*r.Float64() }
	clipped := func(_ float64, r *rand.Rand) float64 { return 30 + 30*r.NormFloat64() }

	for name, tt := range map[string]struct {
		link simulatedLink
		want string
	}{
		"a queue that fills slowly":  {simulatedLink{messagesPerS: 320, bytesPerS: 250e3}, full},
		"a queue that stays full":    {simulatedLink{messagesPerS: 900, bytesPerS: 250e3, queueNS: 100e6}, full},
		"a queue that often empties": {simulatedLink{messagesPerS: 90, bytesPerS: 125e3}, full},
		"a link both full and long":  {simulatedLink{messagesPerS: 400, bytesPerS: 250e3, delay: fixed}, full},

		"a fixed delay":                   {simulatedLink{messagesPerS: 320, delay: fixed}, long},
		"a fixed delay and even traffic":  {simulatedLink{messagesPerS: 5000, isEven: true, delay: fixed}, long},
		"a short delay":                   {simulatedLink{messagesPerS: 320, delay: short}, long},
		"a delay that rises in steps":     {simulatedLink{messagesPerS: 320, delay: steps}, long},
		"a delay and an unreached limit":  {simulatedLink{messagesPerS: 100, bytesPerS: 10e6, delay: fixed}, long},
		"a delay that rises smoothly":     {simulatedLink{messagesPerS: 320, delay: ramp}, neither},
		"jitter":                          {simulatedLink{messagesPerS: 320, delay: jitter}, neither},
		"jitter and even traffic":         {simulatedLink{messagesPerS: 2000, isEven: true, delay: jitter}, neither},
		"jitter and only heartbeats":      {simulatedLink{messagesPerS: 10, isEven: true, delay: jitter}, neither},
		"jitter that spares some packets": {simulatedLink{messagesPerS: 320, delay: clipped}, neither},
	} {
		for seed := range uint64(10) {
			s := adviceFor(tt.link.observe(seed))
			if !strings.Contains(s.Remedy, tt.want) || (s.Queue == run.QueueBandwidth) != (tt.want == full) {
				t.Errorf("%s, seed %d: got the queue %q and the remedy %q, want %q", name, seed, s.Queue, s.Remedy, tt.want)
			}
		}
	}
}

func TestFullLinkIsRecognizedFromEitherCounterOfItsBytes(t *testing.T) {
	for name, tt := range map[string]struct {
		from, to     string
		node, metric string
		want         bool
	}{
		"the connections to a peer": {node: "n1", metric: "tcp.to_n2_sent_bytes", want: true},
		"requests":                  {from: clientEnd, to: "n1", node: "n1", metric: "tcp.client_received_bytes", want: true},
		"replies":                   {to: clientEnd, node: "n1", metric: "tcp.client_sent_bytes", want: true},
		"another link's bytes":      {node: "n1", metric: "tcp.to_n3_sent_bytes"},
		"another node's link":       {from: "n3", node: "n2", metric: "tcp.interface_received_bytes"},
	} {
		full := simulatedLink{messagesPerS: 400, bytesPerS: 250e3}.observe(1).nodes
		o := &Observations{nodes: metricsByNode{clientEnd: {}, "n1": {}, "n2": {}, "n3": {}}}
		o.nodes[cmp.Or(tt.from, "n1")]["link.to_"+cmp.Or(tt.to, "n2")+"_ns"] = full["n1"]["link.to_n2_ns"]
		o.nodes[tt.node][tt.metric] = full["n2"]["tcp.interface_received_bytes"]

		assertEqual(t, name, adviceFor(o).Queue == run.QueueBandwidth, tt.want)
	}
}

func TestCeilingIsFlatToAboutOnePacket(t *testing.T) {
	for name, tt := range map[string]struct {
		bytesBySecond []float64
		want          bool
	}{
		"within a packet":              {[]float64{1e6, 1.002e6, 0.998e6, 1e6, 1.002e6, 0.998e6}, true},
		"a closed loop over jitter":    {[]float64{1e6, 1.004e6, 0.996e6, 1e6, 1.004e6, 0.996e6}, false},
		"two late samples":             {[]float64{1e6, 1.1e6, 0.9e6, 1e6, 1e6, 1e6}, true},
		"too few intervals":            {[]float64{1e6, 1e6, 1e6}, false},
		"few packets in each interval": {[]float64{20e3, 21e3, 19e3, 20e3, 21e3, 19e3}, false},
	} {
		p := delayedPath{Span: run.Span{End: int64(len(tt.bytesBySecond)) * 1e9}, delays: []float64{200e6}}
		_, isFlat := p.ceiling(counterBySecond(tt.bytesBySecond...))
		assertEqual(t, name, isFlat, tt.want)
	}
}
