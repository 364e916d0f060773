package network

import (
	"context"
	"errors"
	"fmt"
	"math"

	"brownout/internal/seed"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/netns"
	"brownout/internal/sys/qdisc"
	"brownout/internal/sys/unsupported"
	"brownout/internal/wire"
)

// A netemState holds the devices that impair pairs of ports with the kernel's sch_netem, the alternative to the
// userspace link emulator.
//
// Each impaired pair has its own veth pair. The source port's eBPF program sends the pair's frames out of one end,
// whose only queue is netem, and the program on the other end forwards them to their destination. Pairs are therefore
// independent, no tc classes or filters have to be searched, and netem may duplicate packets, which it refuses to do
// next to other netems on the same device.
type netemState struct {
	conn             *qdisc.Conn
	pairs            map[[2]int]*netemDevice
	savedGSOSegments map[int]int // the original GSO segment limit of each port whose GSO is turned off
}

// A netemDevice is a veth device whose queue is a netem.
type netemDevice struct {
	index  int             // interface index of the device
	imp    wire.Impairment // the active impairment
	params qdisc.Netem     // what the kernel was given for imp
	// earlierDrops is the qdisc's count of drops when its rate limit was set.
	earlierDrops int
}

// set gives the device's qdisc new parameters. The count of drops goes on while the rate limit stays.
func (d *netemDevice) set(conn *qdisc.Conn, n qdisc.Netem) (err error) {
	keepsLimit := d.dropsOnlyAtLimit() && d.params.BytesPerSec == n.BytesPerSec
	if err = conn.Set(d.index, n); err != nil {
		return err
	}

	d.params = n
	if !keepsLimit {
		d.earlierDrops, err = conn.Drops(d.index)
	}
	return err
}

// dropsOnlyAtLimit reports whether the device has a rate limit and no loss. netem has one count for both.
func (d *netemDevice) dropsOnlyAtLimit() bool {
	return d.imp.RateBitsPerSec > 0 && d.imp.Loss == 0 && d.imp.GE == wire.GE{}
}

// countQueueDrops returns the packets that the pair's rate limits have dropped since they were set.
func (s *Switch) countQueueDrops(pair [2]int) (sum int, err error) {
	for _, d := range s.activeNetems(pair) {
		if !d.dropsOnlyAtLimit() {
			continue
		}
		drops, err := s.netem.conn.Drops(d.index)
		if err != nil {
			return 0, err
		}
		sum += drops - d.earlierDrops
	}
	return sum, nil
}

var errNetemAndEmulator = errors.New(
	"the pair is impaired by netem and by the wire at once; give both faults the same provider")

// firstPairNetemIndex is the base of the interface indexes of the netem devices that impair all traffic between two
// ports. It lies above the indexes of the switch ports.
const firstPairNetemIndex = 10_000

// isActive reports whether netem impairs the traffic from one port of the pair to the other.
func (s *netemState) isActive(pair [2]int) bool {
	p := s.pairs[pair]
	return p != nil && p.imp != wire.Impairment{}
}

// steeringRule returns the eBPF rule for a pair of ports that has no impairment other than netem's. The rule sends the
// frames to the pair's netem device if that is active, and passes them otherwise.
func (s *netemState) steeringRule(pair [2]int) bpf.Rule {
	if s.isActive(pair) {
		return bpf.RedirectTo(s.pairs[pair].index)
	}
	return bpf.Pass
}

func (s *netemState) close() {
	if s.conn != nil {
		s.conn.Close()
	}
}

// ProbeNetem returns an error unless the host has netem, and reports whether netem accepts a random seed.
func ProbeNetem(ctx context.Context) (seeded bool, err error) {
	if err := ProbeSwitch(ctx); err != nil {
		return false, err
	}
	ns, err := netns.New()
	if err != nil {
		return false, err
	}
	defer ns.Close()
	return qdisc.Probe(ns)
}

// Emulate replaces the netem impairment from port src to port dst. A partition by [Switch.Impair] takes precedence. A
// pair cannot use netem and the link emulator at the same time. Emulate returns [errors.ErrUnsupported] for an
// impairment that netem cannot apply exactly; see [Emulable].
//
// While any pair of src has more than a constant delay, GSO is off for src, because netem treats a GSO packet as a
// single packet. Packets that are queued when a pair heals still arrive on schedule.
func (s *Switch) Emulate(ctx context.Context, src, dst int, imp wire.Impairment) error {
	err := Emulable(imp)
	if err == nil {
		err = s.emulate(src, dst, imp)
	}
	if err != nil {
		return fmt.Errorf("emulate %d to %d: %w", src, dst, err)
	}
	return context.Cause(ctx)
}

// Emulable checks whether the kernel's netem can apply imp as exactly as the userspace link emulator does. If not, it
// returns an error with the reason.
func Emulable(imp wire.Impairment) error {
	if err := imp.Validate(); err != nil {
		return err
	}
	for _, c := range []struct {
		applies bool
		why     string
	}{
		{imp.Partition, "partitions are applied by the switch"},
		{imp.Trace != "", "netem draws random delays and cannot replay recorded ones"},
		{imp.LossEvery > 0 || imp.LossFirst > 0, "netem drops packets at random, not by count"},
		{imp.Ordered && imp.Jitter > 0, "netem reorders packets when their delay varies"},
		{imp.Corr > 0, "netem's correlated delays vary less than requested (Jurgelionis et al., ICCCN 2011)"},
		{
			imp.Duplicate > 0 && (imp.Loss > 0 || imp.GE != wire.GE{}),
			"with netem, a packet chosen for both loss and duplication arrives once",
		},
		{imp.Reorder > 0 && imp.RateBitsPerSec > 0, "reordered packets would bypass netem's rate limit"},
		{imp.Ahead > 0, "netem's reordered packets skip the whole delay"},
		{imp.Reorder > 0 && imp.Jitter > 0, "netem's jitter already reorders packets"},
		{imp.Jitter > 0 && imp.RateBitsPerSec > 0, "with a rate limit, netem's delay varies less than requested"},
	} {
		if c.applies {
			return &unsupported.Error{What: "netem", Why: c.why, Cure: "provider: wire"}
		}
	}
	return nil
}

func (s *Switch) emulate(src, dst int, imp wire.Impairment) (err error) {
	if src < 0 || src >= MaxPorts || dst < 0 || dst >= MaxPorts || src == dst {
		return fmt.Errorf("want two different ports in 0..%d", MaxPorts-1)
	}
	if s.steering == nil {
		return s.steeringErr
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	pair := [2]int{src, dst}
	other := s.impairments[pair]
	healthy := wire.Impairment{}
	if imp != healthy && ((other != healthy && !other.IsBlackHole()) || s.filters.usesAction(pair, bpf.Wire)) {
		return errNetemAndEmulator
	}
	p := s.netem.pairs[pair]
	switch {
	case p == nil && imp == healthy:
		return nil
	case p == nil:
		if p, err = s.createNetemDevice(fmt.Sprintf("%d-%d", src, dst),
			firstPairNetemIndex+MaxPorts*src+dst); err != nil {
			return err
		}
		s.netem.pairs[pair] = p
	}
	was := p.imp
	n := netemParams(imp, s.cfg.MTU)
	n.Seed = seed.Stream(s.cfg.Seed, fmt.Sprintf("netem/%d>%d", src, dst)).Uint64()
	if imp != healthy {
		if err := p.set(s.netem.conn, n); err != nil {
			return err
		}
	}
	p.imp = imp
	defer func() {
		if err != nil {
			p.imp = was
		}
	}()
	if err := s.updateGSO(src); err != nil {
		return err
	}
	if other.Partition {
		return nil
	}
	return s.steering.Set(src, dst, s.netem.steeringRule(pair))
}

// Emulated returns the active netem impairment from port src to port dst.
func (s *Switch) Emulated(src, dst int) wire.Impairment {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.netem.pairs[[2]int{src, dst}]; p != nil {
		return p.imp
	}
	return wire.Impairment{}
}

// createNetemDevice creates the veth pair for one netem. The devices remain until the switch is closed.
func (s *Switch) createNetemDevice(name string, index int) (*netemDevice, error) {
	if s.netem.conn == nil {
		conn, err := qdisc.OpenIn(s.ns)
		if err != nil {
			return nil, err
		}
		s.netem = netemState{conn, map[[2]int]*netemDevice{}, map[int]int{}}
	}
	p := &netemDevice{index: index}
	out, err := s.conn.AddLocalVethPair("bo-e"+name, p.index, s.cfg.MTU, "bo-x"+name)
	if err != nil {
		return nil, err
	}
	if err := s.steering.AttachForwarder(s.conn, out); err != nil {
		return nil, errors.Join(err, s.conn.Delete(p.index))
	}
	return p, nil
}

// updateGSO turns GSO off for port src if one of its netems applies more than a constant delay, and restores the
// original setting otherwise.
func (s *Switch) updateGSO(src int) error {
	port := s.ports[src]
	if port == nil || port.conn == nil {
		return nil // nothing is plugged into the port
	}
	needsGSOOff := false
	for dst := range MaxPorts {
		for _, p := range s.activeNetems([2]int{src, dst}) {
			needsGSOOff = needsGSOOff || p.imp != wire.Impairment{Delay: p.imp.Delay}
		}
	}
	saved, limited := s.netem.savedGSOSegments[src]
	switch {
	case needsGSOOff && !limited:
		saved, err := port.conn.MaxGSOSegments(port.eth0Index)
		if err != nil {
			return err
		}
		if err := port.conn.SetMaxGSOSegments(port.eth0Index, 1); err != nil {
			return err
		}
		s.netem.savedGSOSegments[src] = saved
	case !needsGSOOff && limited:
		if err := port.conn.SetMaxGSOSegments(port.eth0Index, saved); err != nil {
			return err
		}
		delete(s.netem.savedGSOSegments, src)
	}
	return nil
}

// maxNetemPackets is the length of netem's queue without a rate limit, and its upper bound with one.
const maxNetemPackets = 1 << 20

// netemParams converts an impairment to netem's parameters.
func netemParams(imp wire.Impairment, mtu int) qdisc.Netem {
	n := qdisc.Netem{
		Delay: imp.Delay, Jitter: imp.Jitter, Loss: imp.Loss, Duplicate: imp.Duplicate,
		Reorder: imp.Reorder, Corrupt: imp.Corrupt, Limit: maxNetemPackets,
	}
	if imp.Jitter > 0 {
		n.JitterDistribution = jitterQuantiles(imp.Dist)
	}
	if imp.GE != (wire.GE{}) {
		// netem's Gilbert-Elliott model replaces its plain loss, so combine the two as independent losses in each
		// state.
		either := func(a, b float64) float64 { return a + b - a*b }
		n.BurstLoss = &qdisc.GilbertElliott{
			ToBad: imp.GE.ToBad, ToGood: imp.GE.ToGood,
			LossBad: either(imp.GE.LossBad, imp.Loss), LossGood: either(imp.GE.LossGood, imp.Loss),
		}
		n.Loss = 0
	}
	if imp.RateBitsPerSec > 0 {
		n.BytesPerSec = uint64(imp.RateBitsPerSec+7) / 8
		// netem's limit counts packets. Allow as many full frames as fit into the queue, plus those in flight.
		frame := int64(mtu + 14)
		bytesInFlight := imp.Delay.Seconds() * float64(n.BytesPerSec)
		n.Limit = uint32(min(max(1, (imp.QueueCapacity()+int64(bytesInFlight))/frame), maxNetemPackets))
	}
	return n
}

// jitterQuantiles returns the quantiles of a jitter distribution, scaled as in the link emulator.
func jitterQuantiles(d wire.Dist) []float64 {
	table := make([]float64, qdisc.MaxDistributionPoints)
	for i := range table {
		p := (float64(i) + 0.5) / qdisc.MaxDistributionPoints
		switch d {
		case wire.Normal:
			table[i] = math.Sqrt2 * math.Erfinv(2*p-1)
		case wire.Pareto:
			// A Pareto distribution with shape 3 and scale 1 has mean 3/2 and standard deviation sqrt(3)/2.
			table[i] = (math.Cbrt(1/(1-p)) - 1.5) / (math.Sqrt(3) / 2)
		default:
			table[i] = 2*p - 1
		}
	}
	return table
}
