package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/sys/bpf"
	"brownout/internal/sys/link"
	"brownout/internal/sys/netns"
	"brownout/internal/undo"
	"brownout/internal/wire"
)

// MaxPorts is the number of ports of a [Switch]. They are numbered from 0 to 62.
const MaxPorts = bpf.MaxPorts

// A SwitchConfig describes a switch. The zero value of an optional field selects its default.
type SwitchConfig struct {
	Run  string // name of the run, which helper processes carry in their environment; optional
	Exe  string // path of this binary, which is started as "_wire"; default /proc/self/exe
	Seed uint64 // random seed of impairments
	MTU  int    // MTU of all links; default 1500
	// Congestion is the TCP congestion control; default cubic, or reno if the kernel lacks it.
	Congestion string
	ProbeAddrs bool // gives each port a [ProbeIP] address too

	LimitsBackoff bool // makes TCP retransmit at least once a second, since Linux 6.15
}

// A Port is a switch port as seen from the network namespace that is plugged into it.
type Port struct {
	Index      int
	Name       string // name of the node
	MAC        net.HardwareAddr
	IP4, IP6   netip.Addr // the addresses that the port had when it was plugged in
	Congestion string     // active TCP congestion control
}

// A Switch connects network namespaces. It consists of a bridge in its own namespace, a veth pair per port, and an eBPF
// program on each port. The program can drop the frames of a directed pair of ports, or send them through the wire,
// which is the userspace link emulator. A switch is invisible on the host and disappears with its process.
//
// Broadcast and multicast frames are dropped; ports have permanent neighbour entries for each other. A partition is
// therefore complete, and no fault shows up as an ARP failure. Without eBPF the switch is a plain bridge, and
// [Switch.Impair] returns an error that names what the host lacks.
type Switch struct {
	cfg     SwitchConfig
	ns      *os.File
	conn    *link.Conn
	hasIPv6 bool

	steering    *bpf.Steering // the eBPF programs that pass, drop or redirect frames; nil if the host lacks eBPF
	steeringErr error         // the reason why steering is nil
	flows       droppedFlows

	mu          sync.Mutex // guards the fields below, and serializes changes to a pair
	netem       netemState
	filters     packetFilters
	ports       map[int]*port
	impairments map[[2]int]wire.Impairment // active impairments; healthy pairs have no entry
	wirePairs   map[[2]int]bool            // the pairs of ports that have an impairment in the link emulator

	wireOnce sync.Once
	// wire is the client of the link emulator; nil until the emulator has started.
	wire        *wire.Client
	wireErr     error
	wireTimeout time.Duration // reply timeout of the link emulator; see [wire.ProcessConfig]
	tap         *os.File
	tapIndex    int
	wireExited  chan struct{} // closed if the link emulator exits before Close
	closing     chan struct{}
	wireMonitor sync.WaitGroup
	close       func() error
}

// A port is the switch's record of a [Port].
type port struct {
	Port
	conn *link.Conn // netlink connection in the plugged-in namespace
	// eth0Index is the interface index of eth0 in the plugged-in namespace.
	eth0Index   int
	connected   bool
	staticAddrs plan.Instance

	newAddrs []netip.Prefix // if set, replaces the port's initial addresses; guarded by Switch.mu
}

// Names and indices inside the switch's own namespace.
const (
	bridgeName, bridgeIndex = "bo-switch", 2
	wireName                = "bo-wire"
	firstPortIndex          = 100
	DeviceName              = "eth0"
	tapQueueLength          = 30_000 // number of frames that can wait for the link emulator to read them
)

// NewSwitch makes a switch without ports.
func NewSwitch(ctx context.Context, cfg SwitchConfig) (s *Switch, err error) {
	cfg.Exe = cmp.Or(cfg.Exe, "/proc/self/exe")
	cfg.MTU = cmp.Or(cfg.MTU, 1500)
	if cfg.MTU < 1280 || cfg.MTU > 9000 {
		return nil, fmt.Errorf("make switch: MTU %d is not in 1280..9000", cfg.MTU)
	}
	if err := context.Cause(ctx); err != nil {
		return nil, fmt.Errorf("make switch: %w", err)
	}
	s = &Switch{
		cfg: cfg, ports: map[int]*port{}, impairments: map[[2]int]wire.Impairment{}, wirePairs: map[[2]int]bool{},
		wireExited: make(chan struct{}), closing: make(chan struct{}),
	}
	s.close = sync.OnceValue(s.closeResources)
	defer func() {
		if err != nil {
			s.Close()
			s = nil
			err = fmt.Errorf("make switch: %w", err)
		}
	}()
	loaded := make(chan struct{})
	go func() { // load the eBPF programs while the bridge is created, which takes about as long
		defer close(loaded)
		s.steering, s.steeringErr = bpf.Load()
	}()
	s.ns, err = netns.New()
	if err == nil {
		s.conn, err = link.OpenIn(s.ns)
	}
	if err == nil {
		err = s.conn.AddBridge(bridgeName, bridgeIndex, cfg.MTU)
	}
	<-loaded
	if err != nil {
		return s, err // the deferred function closes the switch and sets s to nil
	}
	for _, table := range []string{"iptables", "ip6tables", "arptables"} {
		// Turn off br_netfilter: the namespace has no firewall rules, and the hooks take 6 % of the time of a send.
		// Ignore the error, because the module may be absent.
		_ = link.SetSysctls(s.ns, link.SysctlSetting{Path: "bridge/bridge-nf-call-" + table, Value: "0"})
	}
	s.hasIPv6 = HasIP6()
	return s, nil
}

// MTU returns the MTU of all links.
func (s *Switch) MTU() int { return s.cfg.MTU }

// HasEBPF reports whether the switch could load its eBPF programs. Without them, it is a plain bridge.
func (s *Switch) HasEBPF() bool { return s.steering != nil }

// Device returns a netlink connection in the namespace at a port, and the index of that namespace's device.
func (s *Switch) Device(port int) (conn *link.Conn, index int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ports[port].conn, s.ports[port].eth0Index
}

// Plug connects a namespace, which must have no eth0 yet, to port index. On return, its loopback and eth0 are up with
// both addresses, and it can reach every earlier port.
func (s *Switch) Plug(ctx context.Context, index int, name string, portNS *os.File) (Port, error) {
	return s.PlugStatic(ctx, index, name, portNS, plan.Instance{})
}

// PlugStatic is like [Switch.Plug], for a port that may have static addresses.
func (s *Switch) PlugStatic(
	ctx context.Context, index int, name string, portNS *os.File, static plan.Instance,
) (_ Port, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("plug %s into port %d: %w", name, index, err)
		}
	}()
	if index < 0 || index >= MaxPorts {
		return Port{}, fmt.Errorf("port is not in 0..%d", MaxPorts-1)
	}
	if err := context.Cause(ctx); err != nil {
		return Port{}, err
	}
	p := &port{staticAddrs: static, Port: Port{
		Index: index, Name: name, MAC: bpf.PortMAC(index), IP4: cmp.Or(static.IP4(), IP4(index)), IP6: IP6(index),
	}}
	if err := s.reservePort(p); err != nil {
		return Port{}, err
	}
	if err := s.connectPort(ctx, p, portNS); err != nil {
		s.removePort(p)
		return Port{}, err
	}
	return p.Port, nil
}

// reservePort registers p under its index. It fails if the index is taken.
func (s *Switch) reservePort(p *port) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.ports[p.Index]; q != nil {
		return fmt.Errorf("port is taken by %s", q.Name)
	}
	s.ports[p.Index] = p
	return nil
}

// Unplug removes a port and the impairments of its links.
func (s *Switch) Unplug(ctx context.Context, index int) error {
	s.mu.Lock()
	p := s.ports[index]
	var links [][2]int
	for pair := range s.impairments {
		if pair[0] == index || pair[1] == index {
			links = append(links, pair)
		}
	}
	s.mu.Unlock()
	if p == nil {
		return fmt.Errorf("unplug port %d: nothing is connected to it", index)
	}
	var errs []error
	for _, l := range links {
		errs = append(errs, s.Impair(ctx, l[0], l[1], wire.Impairment{}))
	}
	s.removePort(p)
	return errors.Join(errs...)
}

// removePort deletes a port's devices and frees its index, even if it was only partly connected. It ignores errors,
// which would be less informative than the error that led to the removal.
func (s *Switch) removePort(p *port) {
	s.conn.Delete(firstPortIndex + p.Index)
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.conn != nil {
		p.conn.Close()
	}
	delete(s.ports, p.Index)
}

// connectPort creates a port's devices, and adds neighbour entries between it and the other ports.
func (s *Switch) connectPort(ctx context.Context, p *port, portNS *os.File) error {
	if err := s.createDevices(ctx, p, portNS); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.ports {
		if q == p || !q.connected {
			continue
		}
		if err := errors.Join(s.addNeighbour(p, q), s.addNeighbour(q, p)); err != nil {
			return err
		}
	}
	p.connected = true
	return nil
}

// createDevices creates and configures both ends of a port's veth pair.
func (s *Switch) createDevices(ctx context.Context, p *port, portNS *os.File) error {
	conn, err := link.OpenIn(portNS)
	if err != nil {
		return err
	}
	p.conn = conn
	err = s.conn.AddVeth(link.Veth{
		Name: fmt.Sprintf("bo-port%d", p.Index), Index: firstPortIndex + p.Index, BridgeIndex: bridgeIndex,
		MTU:  s.cfg.MTU,
		Peer: DeviceName, PeerMAC: p.MAC, PeerNS: portNS,
	})
	if err != nil {
		return err
	}
	if s.steering != nil {
		// Attach the program before the namespace can send, so that no frame bypasses it.
		if err := s.steering.AttachPort(s.conn, p.Index, firstPortIndex+p.Index); err != nil {
			return err
		}
	}
	if p.eth0Index, err = p.conn.Index(DeviceName); err != nil {
		return err
	}
	if s.steering != nil {
		// Add the tc hook that SetMuted needs while the device is still down. Adding it to a device that is up would
		// drop frames for a while.
		if err := p.conn.AddClsact(p.eth0Index); err != nil {
			return err
		}
	}
	if s.cfg.LimitsBackoff {
		limitBackoff(portNS)
	}
	const loopback = 1
	steps := []func() error{
		func() error { return p.conn.SetUp(loopback) },
		func() error { return p.conn.DisableLinkLocal(p.eth0Index) },
		func() error { return s.addAddresses(p, portNS) },
		func() error { return p.conn.SetUp(p.eth0Index) },
		func() error { return s.conn.WaitUntilRunning(ctx, firstPortIndex+p.Index) },
		// Wait for the other end too. Until the kernel has marked this link as ready, IPv6 has no route to the subnet
		// and replies are lost.
		func() error { return p.conn.WaitUntilRunning(ctx, p.eth0Index) },
	}
	for _, prefix := range s.prefixes(p) {
		if prefix.Addr().Is6() {
			steps = append(steps, func() error { return p.conn.WaitForLocalRoute(ctx, prefix.Addr()) })
		}
	}
	steps = append(steps, func() (err error) {
		p.Congestion, err = s.setCongestion(p, portNS)
		return err
	})
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

// Impair replaces the impairment from port src to port dst; the zero Impairment heals. The caller merges several faults
// on one pair with [wire.Compose].
//
// A partition takes effect at once, also for frames queued in the link emulator, and does not need the emulator. Any
// other impairment routes the pair through the emulator, which is started if [Switch.Prepare] has not done so, and
// applies to every frame sent after Impair returns. Healing works without the emulator; for about 0.1 ms a frame may
// still pass through it and be overtaken.
//
// The error is [errors.ErrUnsupported] if the host cannot apply the impairment, and [wire.ErrDead] if the emulator has
// exited. Pairs routed through it then carry nothing until they are healed.
func (s *Switch) Impair(ctx context.Context, src, dst int, imp wire.Impairment) error {
	if err := s.impair(ctx, src, dst, imp); err != nil {
		return fmt.Errorf("impair %d to %d: %w", src, dst, err)
	}
	return nil
}

func (s *Switch) impair(ctx context.Context, src, dst int, imp wire.Impairment) error {
	if src < 0 || src >= MaxPorts || dst < 0 || dst >= MaxPorts || src == dst {
		return fmt.Errorf("want two different ports in 0..%d", MaxPorts-1)
	}
	if err := imp.Validate(); err != nil {
		return err
	}
	if s.steering == nil {
		return s.steeringErr
	}
	healthy := wire.Impairment{}
	pair := [2]int{src, dst}
	throughWire := imp != healthy && !imp.IsBlackHole()
	if throughWire {
		if err := s.Prepare(ctx); err != nil {
			return err
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case throughWire:
		if s.netem.isActive(pair) || s.filters.usesAction(pair, bpf.Device) {
			return errNetemAndEmulator
		}
		if err := s.wire.Set(ctx, src, dst, imp); err != nil {
			return err
		}
		s.wirePairs[pair] = true
		if err := s.steering.Set(src, dst, bpf.Wire); err != nil {
			return err
		}
	case imp.Partition:
		if err := s.steering.Set(src, dst, bpf.Drop); err != nil {
			return err
		}
		// Make the link emulator drop its queued frames, so that no frame from before the partition arrives after it.
		// The emulator keeps the pair's other state, and continues from there when the partition heals.
		s.updateWire(ctx, pair, imp)
	default:
		s.updateWire(ctx, pair, imp) // release the queued frames before new frames bypass the link emulator
		delete(s.wirePairs, pair)
		if err := s.steering.Set(src, dst, s.netem.steeringRule(pair)); err != nil {
			return err
		}
	}
	if imp == healthy {
		delete(s.impairments, pair)
	} else {
		s.impairments[pair] = imp
	}
	return nil
}

// updateWire passes imp to the link emulator if the pair of ports is configured there. It is called when the pair's
// frames stop going through the emulator. An emulator that has exited holds no frames, so it needs no update.
func (s *Switch) updateWire(ctx context.Context, pair [2]int, imp wire.Impairment) {
	if s.wirePairs[pair] {
		// An error of the link emulator must not prevent the removal of a fault. The port's eBPF rule decides where
		// frames go.
		_ = s.wire.Set(context.WithoutCancel(ctx), pair[0], pair[1], imp)
	}
}

// Impairment returns the active impairment from port src to port dst.
func (s *Switch) Impairment(src, dst int) wire.Impairment {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.impairments[[2]int{src, dst}]
}

// Prepare starts the link emulator, so that the first call of [Switch.Impair] is as fast as later ones. It is
// idempotent. An emulator that has exited is not restarted: its queued frames are lost, which invalidates the run.
func (s *Switch) Prepare(ctx context.Context) error {
	if s.steering == nil {
		return s.steeringErr
	}
	// Ignore the cancellation of ctx: the start has its own timeout, and a partial start could not be retried.
	s.wireOnce.Do(func() { s.wireErr = s.startWire(context.WithoutCancel(ctx)) })
	if s.wireErr != nil {
		return fmt.Errorf("start wire: %w", s.wireErr)
	}
	return s.wire.Err()
}

func (s *Switch) startWire(ctx context.Context) error {
	tap, err := link.CreateTap(s.ns, wireName)
	if err != nil {
		return err
	}
	s.tap = tap
	if s.tapIndex, err = s.conn.Index(wireName); err != nil {
		return err
	}
	if err := s.conn.SetMTUAndQueueLength(s.tapIndex, s.cfg.MTU, tapQueueLength); err != nil {
		return err
	}
	// A qdisc costs time for each frame, and its drops would not count as overruns.
	if err := s.conn.DisableQdisc(s.tapIndex); err != nil {
		return err
	}
	if err := s.conn.DisableLinkLocal(s.tapIndex); err != nil {
		return err
	}
	if err := s.steering.AttachLinkEmulator(s.conn, s.tapIndex); err != nil {
		return err
	}
	if err := s.conn.SetUp(s.tapIndex); err != nil {
		return err
	}
	p := wire.ProcessConfig{
		Exe: s.cfg.Exe, Args: []string{"_wire"}, Tap: tap, Seed: s.cfg.Seed,
		ReplyTimeout: s.wireTimeout,
	}
	if s.cfg.Run != "" {
		p.Env = []string{undo.RunEnvVar + "=" + s.cfg.Run}
	}
	w, err := wire.Start(ctx, p)
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.wire = w
	s.mu.Unlock()
	s.wireMonitor.Go(func() { s.monitorWire(w) })
	return nil
}

// wirePingInterval is the time between two pings of the link emulator. The pings detect a hung emulator even while no
// fault changes.
const wirePingInterval = time.Second

// monitorWire pings the link emulator until it exits or the switch is closed. It closes s.wireExited in the first case.
func (s *Switch) monitorWire(w *wire.Client) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	tick := time.NewTicker(wirePingInterval)
	defer tick.Stop()
	for {
		select {
		case <-w.Done():
			close(s.wireExited)
			return
		case <-s.closing:
			return
		case <-tick.C:
			go w.Ping(ctx) // a ping without a reply terminates the link emulator
		}
	}
}

// WireDone returns a channel that is closed if the link emulator exits before the switch is closed. Pairs routed
// through the emulator then carry nothing.
func (s *Switch) WireDone() <-chan struct{} { return s.wireExited }

// WireErr returns why the link emulator exited, or nil.
func (s *Switch) WireErr() error {
	select {
	case <-s.wireExited:
		return s.wire.Err()
	default:
		return nil
	}
}

// WireStats returns the link emulator's statistics since the last reset; ok is false if it was never started.
func (s *Switch) WireStats(ctx context.Context, reset bool) (st wire.Stats, ok bool, err error) {
	s.mu.Lock()
	w := s.wire
	s.mu.Unlock()
	if w == nil {
		return st, false, nil
	}
	if st, err = w.Stats(ctx, reset); err != nil {
		return st, true, err
	}
	st.Overruns, err = s.conn.TxDropped(s.tapIndex)
	return st, true, err
}

// WireOverruns returns how many frames the link emulator was too slow to read. Unlike [Switch.WireStats], it does not
// interrupt the emulator.
func (s *Switch) WireOverruns() (uint64, error) {
	s.mu.Lock()
	isStarted := s.wire != nil
	s.mu.Unlock()
	if !isStarted {
		return 0, nil
	}
	return s.conn.TxDropped(s.tapIndex)
}

// Counters returns the cumulative frame counters from port src to port dst.
func (s *Switch) Counters(src, dst int) (bpf.Counters, error) {
	if src < 0 || src >= MaxPorts || dst < 0 || dst >= MaxPorts {
		return bpf.Counters{}, fmt.Errorf("counters of %d to %d: not ports of 0..%d", src, dst, MaxPorts-1)
	}
	if s.steering == nil {
		return bpf.Counters{}, s.steeringErr
	}
	return s.steering.Counters(src, dst)
}

// Ports returns all ports, sorted by index.
func (s *Switch) Ports() []Port {
	s.mu.Lock()
	defer s.mu.Unlock()
	var all []Port
	for _, p := range s.ports {
		all = append(all, p.Port)
	}
	slices.SortFunc(all, func(a, b Port) int { return a.Index - b.Index })
	return all
}

// NetNS returns the switch's own namespace, where its ports can be captured.
func (s *Switch) NetNS() *os.File { return s.ns }

// Close stops the link emulator and releases the switch. The kernel removes the switch's devices with their namespace.
// Close is idempotent.
func (s *Switch) Close() error { return s.close() }

func (s *Switch) closeResources() error {
	close(s.closing)
	s.wireMonitor.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	var errs []error
	if s.wire != nil {
		errs = append(errs, s.wire.Close())
	}
	if s.tap != nil {
		errs = append(errs, s.tap.Close())
	}
	s.netem.close()
	if s.filters.prog != nil {
		s.filters.prog.Close()
	}
	for _, p := range s.ports {
		if p.conn != nil {
			p.conn.Close()
		}
	}
	if s.conn != nil {
		s.conn.Close()
	}
	if s.steering != nil {
		s.steering.Close()
	}
	s.flows.close()
	if s.ns != nil {
		errs = append(errs, s.ns.Close())
	}
	return errors.Join(errs...)
}

// ProbeSwitch returns [errors.ErrUnsupported] if this host cannot load the eBPF programs that drop frames between
// ports. The fault net.partition needs nothing else.
func ProbeSwitch(ctx context.Context) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	return bpf.Probe()
}

// ProbeWire returns [errors.ErrUnsupported] if this host cannot run the link emulator, which [Switch.Impair] needs for
// everything but partitions.
func ProbeWire(ctx context.Context) error {
	if err := ProbeSwitch(ctx); err != nil {
		return err
	}
	return link.ProbeTap()
}

// WirePID returns the link emulator's host PID, for CPU accounting, or 0 if it was never started.
func (s *Switch) WirePID() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.wire == nil {
		return 0
	}
	return s.wire.Pid()
}

// SetMuted starts or stops dropping the frames that a port's namespace sends. The frames are dropped at that
// namespace's own device, so the impairments between ports and the frames in transit are not affected. Without eBPF,
// SetMuted takes the port out of the bridge instead.
func (s *Switch) SetMuted(index int, on bool) error {
	s.mu.Lock()
	p := s.ports[index]
	s.mu.Unlock()
	switch {
	case p == nil:
		return fmt.Errorf("nothing is connected to port %d", index)
	case s.steering == nil && on:
		return s.conn.SetBridge(firstPortIndex+index, 0)
	case s.steering == nil:
		return s.conn.SetBridge(firstPortIndex+index, bridgeIndex)
	case on:
		return bpf.BlockEgress(p.conn, p.eth0Index, netns.ProbeMark)
	}
	return p.conn.DetachEgressProgram(p.eth0Index)
}
