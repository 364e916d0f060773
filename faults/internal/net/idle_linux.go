package net

import (
	"context"
	"errors"
	"maps"
	"time"

	"brownout/cluster/network"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
)

// idlePollInterval returns the interval at which connections are checked for being idle. A connection is dropped at
// most two intervals late, and never early.
func idlePollInterval(idle time.Duration) time.Duration {
	return min(max(idle/50, 25*time.Millisecond), 100*time.Millisecond)
}

// An idleTable tracks for how long connections have carried no packet, as a NAT gateway does.
type idleTable map[uint64]*idleConn // keyed by socket cookie

type idleConn struct {
	packets     uint32
	silentSince time.Duration
	expired     bool
}

// expire updates the table with connections that were read at some time between from and to. It returns the connections
// that have just reached the idle timeout.
func (t idleTable) expire(conns []linkConn, from, to, timeout time.Duration) (expired []linkConn) {
	alive := map[uint64]bool{}
	for _, c := range conns {
		alive[c.Cookie] = true
		was := t[c.Cookie]
		if was != nil && was.expired {
			continue
		}

		if was == nil || was.packets != c.Packets {
			t[c.Cookie] = &idleConn{packets: c.Packets, silentSince: to}
		} else if from-was.silentSince >= timeout {
			was.expired = true
			expired = append(expired, c)
		}
	}

	maps.DeleteFunc(t, func(socket uint64, _ *idleConn) bool { return !alive[socket] })
	return expired
}

// An idleConnDropper resets or blackholes idle connections. It needs no lock, because heal runs only after run has
// returned.
type idleConnDropper struct {
	bench      *Bench
	watcher    *tcpWatcher
	params     fault.Dose
	sendReset  bool
	blackholes map[network.Flow]blackhole
}

// A blackhole is the injection that drops the packets of one connection, with that connection's socket cookie.
type blackhole struct {
	fault.Injection
	socketCookie uint64
}

func (b *Bench) injectIdle(ctx context.Context, site fault.Site, d fault.Dose, reset bool) (fault.Injection, error) {
	watch, err := b.watchSelectedConns(site.Links, d)
	if err != nil {
		return nil, err
	}
	x := &idleConnDropper{b, watch, d, reset, map[network.Flow]blackhole{}}
	return startLoopInjection(ctx, x.heal, x.run), nil
}

func (d *idleConnDropper) run(ctx context.Context) {
	defer d.watcher.close()
	idle := d.params.Duration("idle")
	table := idleTable{}

	// This clock skips a stall of the whole host, during which no keepalive can be sent.
	var elapsed time.Duration
	lastRead := time.Now()
	readClock := func() time.Duration {
		now := time.Now()
		elapsed += min(now.Sub(lastRead), 4*idlePollInterval(idle))
		lastRead = now
		return elapsed
	}

	for {
		from := readClock()
		conns := d.watcher.linkConns()
		to := readClock()

		for _, c := range conns {
			hole, ok := d.blackholes[flowOf(c)]
			// A new connection has reused the ports of a blackholed connection.
			if ok && hole.socketCookie != c.Cookie && hole.Heal(ctx) == nil {
				delete(d.blackholes, flowOf(c))
			}
		}
		for _, c := range table.expire(conns, from, to, idle) {
			if d.drop(ctx, c) != nil {
				delete(table, c.Cookie) // either the connection has closed, or the meter will report that it survived
			}
		}
		if !clock.Sleep(ctx, idlePollInterval(idle)) {
			return
		}
	}
}

func (d *idleConnDropper) drop(ctx context.Context, c linkConn) error {
	l := c.link
	if d.sendReset {
		if err := d.watcher.diagSockets[l.From].Destroy(c.Conn); err != nil {
			return err
		}
	} else {
		hole, err := d.bench.dropFlows(ctx, d.bench.flowDirections(l, flowOf(c), d.params))
		if err != nil {
			return err
		}
		d.blackholes[flowOf(c)] = blackhole{hole, c.Cookie}
	}
	if _, counted := d.blackholes[network.Flow{Src: c.Remote, Dst: c.Local}]; !counted && isTargetConn(c) {
		d.bench.connDrops.add(connDropKey{l, d.watcher.filter, d.params.Duration("idle")})
	}
	return nil
}

func (d *idleConnDropper) heal(ctx context.Context) error {
	var errs []error
	for _, hole := range d.blackholes {
		errs = append(errs, hole.Heal(ctx))
	}
	return errors.Join(errs...)
}
