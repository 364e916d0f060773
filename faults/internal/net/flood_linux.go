package net

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"brownout/faults/internal/fault"
	"brownout/faults/internal/tenant"
	"brownout/internal/sys/cgroup"
	"brownout/internal/sys/netns"
)

// A floodConfig describes the sockets that the flood process inherits. For each link they are the sending and the
// receiving UDP socket, followed by both ends of each TCP connection, sender first.
type floodConfig struct {
	Links int     `json:"links"`
	Flows int     `json:"flows"`
	UDP   float64 `json:"udp_bits_per_s"` // rate of UDP traffic on each link, in bits per second
}

const (
	floodFirstFD      = 3    // file descriptor of the first inherited socket
	floodDatagramSize = 1400 // bytes of payload per UDP datagram
	floodTCPChunkSize = 64 << 10
	floodTickInterval = 2 * time.Millisecond
)

// injectFlood floods links with real traffic. The sockets are opened in the nodes' namespaces and passed to a process
// in a separate cgroup, so that no node is charged for sending.
func (b *Bench) injectFlood(ctx context.Context, site fault.Site, d fault.Dose) (_ fault.Injection, err error) {
	if len(site.Links) == 0 {
		return nil, errors.New("no links to flood")
	}
	x := &floodInjection{bench: b, links: site.Links}
	if err := x.start(ctx, d); err != nil {
		return nil, err
	}
	return x, nil
}

// A floodInjection is an active net.flood.
type floodInjection struct {
	bench *Bench
	links []fault.Link

	mu     sync.Mutex
	sender *tenant.LoadProcess // the process that sends the traffic; nil once the fault is healed
	group  *cgroup.Group
}

// start opens the sockets and starts the flood process.
func (i *floodInjection) start(ctx context.Context, d fault.Dose) (err error) {
	limit := d.Float("limit_bits_per_s")
	udp := d.Float("udp") / 100
	p := floodConfig{Links: len(i.links), Flows: max(int(d.Float("flows")), 0), UDP: limit * udp}
	if limit <= 0 {
		return fmt.Errorf("flood of %v bit/s: the rate must be above 0", limit)
	}
	if udp >= 1 || p.Flows == 0 {
		p.Flows = 0
		p.UDP = limit
	}
	var files []*os.File
	defer func() {
		for _, f := range files {
			f.Close()
		}
	}()
	for _, l := range i.links {
		some, err := i.openSockets(ctx, l, p.Flows, (limit-p.UDP)/float64(max(p.Flows, 1)))
		files = append(files, some...)
		if err != nil {
			return fmt.Errorf("open flood on %s: %w", l, err)
		}
	}
	plan, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return i.startSender(ctx, string(plan), files)
}

type floodSocket interface {
	syscall.Conn
	File() (*os.File, error)
}

// openSockets opens the UDP flow and the TCP flows of one link. The kernel paces each TCP flow to flowRate bits per
// second.
func (i *floodInjection) openSockets(
	ctx context.Context, l fault.Link, flows int, flowRate float64,
) (files []*os.File, err error) {
	keep := func(c floodSocket) error {
		// Unlike a probe, the flood must compete for the bandwidth.
		if err := netns.SetTOS(c, netns.DefaultTOS); err != nil {
			return err
		}
		f, err := c.File()
		if err == nil {
			files = append(files, f)
		}
		return err
	}
	_, near, err := i.bench.Endpoint(l.From)
	if err != nil {
		return nil, err
	}
	_, far, err := i.bench.Endpoint(l.To)
	if err != nil {
		return nil, err
	}
	ip := addrOf(i.bench, l.To)
	in, err := netns.ListenPacket(ctx, far, "udp4", netip.AddrPortFrom(ip, 0).String(), nil)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	out, err := netns.DialProbe(ctx, near, "udp4", in.LocalAddr().String())
	if err != nil {
		return nil, err
	}
	defer out.Close()
	if err := errors.Join(keep(out.(*net.UDPConn)), keep(in.(*net.UDPConn))); err != nil {
		return files, err
	}
	c, err := newTCPProbe(ctx, i.bench, l)
	if err != nil {
		return files, err
	}
	defer c.close()
	for range flows {
		a, b, err := c.connect(ctx)
		if err != nil {
			return files, err
		}
		raw, err := a.SyscallConn()
		if err == nil {
			var set error
			err = raw.Control(func(fd uintptr) {
				set = unix.SetsockoptUint64(int(fd), unix.SOL_SOCKET, unix.SO_MAX_PACING_RATE,
					uint64(max(flowRate/8, 1)))
			})
			err = errors.Join(err, set)
		}
		err = errors.Join(err, keep(a), keep(b))
		a.Close()
		b.Close()
		if err != nil {
			return files, err
		}
	}
	return files, nil
}

// startSender starts the flood process in its own cgroup, and then signals it to send.
func (i *floodInjection) startSender(ctx context.Context, plan string, files []*os.File) error {
	group, err := i.bench.Cluster.Group().Child(fmt.Sprintf("flood%d", i.bench.linkFaults.ID()))
	if err != nil {
		return err
	}
	sender, err := tenant.StartHelper(i.bench.Bench, group, []string{"_flood", plan}, nil, files...)
	if err != nil {
		return errors.Join(err, group.Delete(context.WithoutCancel(ctx)))
	}
	i.mu.Lock()
	i.sender = sender
	i.group = group
	i.mu.Unlock()
	if err := sender.Begin(); err != nil {
		return fault.HealAfterError(ctx, err, i)
	}
	return nil
}

// Set replaces the flood with a new one, because the rate is fixed when the sockets are opened.
func (i *floodInjection) Set(ctx context.Context, d fault.Dose) error {
	if err := i.Heal(ctx); err != nil {
		return err
	}
	return i.start(ctx, d)
}

// Heal ends the flood process and deletes its cgroup.
func (i *floodInjection) Heal(ctx context.Context) error {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.sender == nil {
		return nil
	}
	// Deleting the cgroup kills the process, even if it is frozen.
	if err := i.group.Delete(ctx); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("end flood: %w", err)
	}
	i.sender.End()
	i.sender = nil
	return nil
}

// FloodMain implements the internal command "brownout _flood". It sends and receives on its inherited sockets until
// stdin is closed.
func FloodMain(args []string) int {
	var p floodConfig
	if len(args) != 1 || json.Unmarshal([]byte(args[0]), &p) != nil {
		fmt.Fprintln(os.Stderr, "flood: missing plan argument")
		return 2
	}
	conns := make([]net.Conn, p.Links*(2+2*p.Flows))
	for i := range conns {
		f := os.NewFile(uintptr(floodFirstFD+i), "flow")
		c, err := net.FileConn(f)
		if err != nil {
			fmt.Fprintln(os.Stderr, "flood:", err)
			return 1
		}
		f.Close()
		conns[i] = c
	}
	// Wait until the parent has moved this process to its cgroup.
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		return 0
	}
	for l := range p.Links {
		linkConns := conns[l*(2+2*p.Flows):]
		go sendUDP(linkConns[0], p.UDP)
		go drain(linkConns[1], floodDatagramSize)
		for i := range p.Flows {
			go sendTCP(linkConns[2+2*i])
			go drain(linkConns[3+2*i], floodTCPChunkSize)
		}
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // run until the parent closes stdin
	return 0
}

// sendUDP sends datagrams at a rate of bitsPerSec, including Ethernet headers. After a stall it catches up on at most a
// few ticks.
func sendUDP(c net.Conn, bitsPerSec float64) {
	if bitsPerSec <= 0 {
		return
	}
	buf := make([]byte, floodDatagramSize)
	const frame = (floodDatagramSize + frameHeadersLen) * 8
	gap := time.Duration(float64(frame) / bitsPerSec * float64(time.Second))
	next := time.Now()
	for {
		now := time.Now()
		if late := now.Sub(next); late > 10*floodTickInterval+10*gap {
			next = now
		}
		for ; !next.After(now); next = next.Add(gap) {
			_, _ = c.Write(buf) // a failed write is just a lost datagram
		}
		<-time.After(max(time.Until(next), floodTickInterval))
	}
}

func sendTCP(c net.Conn) {
	for buf := make([]byte, floodTCPChunkSize); ; {
		if _, err := c.Write(buf); err != nil {
			return
		}
	}
}

func drain(c net.Conn, size int) {
	for buf := make([]byte, size); ; {
		if _, err := c.Read(buf); err != nil && !errors.Is(err, syscall.ECONNREFUSED) {
			return
		}
	}
}

// Undone returns a reason if the flood process is no longer running, and "" otherwise.
func (i *floodInjection) Undone(context.Context, fault.Dose) string {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.sender == nil {
		return ""
	}
	return i.sender.Monitor.InactiveReason()
}
