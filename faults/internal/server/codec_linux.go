package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/kvserver"
)

func (b *Bench) injectCodec(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if r, _ := codecOf(d); r == (kvserver.CodecRequest{}) {
		return nil, errors.New("codec.switch: set at least one of codec, bloat and fields")
	}
	return b.codecs.Inject(ctx, site.Nodes, d, codecOf)
}

// codecOf reads a dose, of which a profile may leave nothing.
func codecOf(d fault.Dose) (kvserver.CodecRequest, error) {
	r := kvserver.CodecRequest{Codec: d.String("codec"), BloatBytes: int(d.Float("bloat_bytes")), Fields: int(d.Float("fields"))}
	if r.Codec == "same" {
		r.Codec = ""
	}
	if r.BloatBytes < 0 || r.Fields < 0 {
		return r, errors.New("codec.switch: bloat and fields cannot be negative")
	}
	return r, nil
}

// setCodec tells a node's program how to encode: as the last fault asks, with all
// that any of them adds.
func (b *Bench) setCodec(ctx context.Context, node string, asked []kvserver.CodecRequest) error {
	var all kvserver.CodecRequest
	for _, r := range asked {
		if r.Codec != "" {
			all.Codec = r.Codec
		}
		all.BloatBytes += r.BloatBytes
		all.Fields += r.Fields
	}
	if err := admin.Tell(ctx, b.Bench, node, "/fault/codec", all); err != nil {
		return fmt.Errorf("switch the codec of %s: %w", node, err)
	}
	return nil
}

// A codecMeter reads the nodes' logs from their disks: what form entries have
// there, and how many bytes for each command. It writes a little itself, so that
// there is something to be read.
type codecMeter struct {
	b     *Bench
	names []string
	ask   kvserver.CodecRequest

	probe *lockProbe
	nodes []*codecNode
	begun bool
}

// A codecNode is a node that is looked at.
type codecNode struct {
	*cluster.Node
	tail   *kvserver.LogTail
	own    kvserver.Codec // as configured, and what coding had cost before the fault
	before kvserver.Codec // the latter when it began
	saw    codecSeen
}

// A codecSeen is what was seen of a node's log, and what was expected of it.
type codecSeen struct {
	entries, asked, own int // all; as asked for; as configured
	commands, bytes     int
	askedBytes          int // of the same commands, as asked for
	ownBytes            int
	codec               string // of the last
}

// Bounds of what is looked at.
const (
	codecLeast = 5 // entries
	codecBase  = 200 * time.Millisecond
	codecEvery = 100 * time.Millisecond
	codecLook  = 16 << 10        // bytes at a time, or one entry
	codecWait  = 5 * time.Second // for so many entries
	codecAlike = 0.02            // gob numbers types as they come, which may take a byte more
	codecShare = 0.9             // of entries: some are on their way when the fault comes
)

func meterCodec(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	ask, err := codecOf(d)
	return &codecMeter{b: b, names: site.Nodes, ask: ask}, err
}

func (m *codecMeter) Baseline(ctx context.Context) (_ fault.Reading, err error) {
	nodes, err := m.b.Nodes(m.names)
	if err != nil {
		return fault.Reading{}, err
	}
	m.probe = startLockProbe(m.b, nodes[0], m.b.Cluster.Nodes(), pauses{writes: 25 * time.Millisecond})
	for _, n := range nodes {
		c := &codecNode{Node: n}
		if c.own, err = codecAccount(ctx, n); err != nil {
			return fault.Reading{}, err
		}
		// The backing of a node's disk is on the host, unless it has a device of its own.
		for _, dir := range []string{filepath.Join(n.Dir(), "data"), n.Data()} {
			c.tail = kvserver.TailLog(dir)
			if err = c.tail.Next(func([]byte) {}); !errors.Is(err, kvserver.ErrNoLog) {
				break
			}
		}
		if err != nil {
			return fault.Reading{}, fmt.Errorf("read %s's log, which needs log: wal: %w", n.Name(), err)
		}
		m.nodes = append(m.nodes, c)
	}
	if err := m.watch(ctx, codecBase, codecWait); err != nil {
		return fault.Reading{}, err
	}
	values := map[string]any{}
	for _, c := range m.nodes {
		values["bytes"] = c.saw.perCommand(c.saw.bytes)
		values["n"] = c.saw.commands
		if c.saw.same() {
			return fault.Reading{}, fmt.Errorf("%s already uses the requested encoding: %s, %d bytes per command",
				c.Name(), c.saw.codec, c.saw.perCommand(c.saw.bytes))
		}
	}
	return fault.Reading{Values: values}, nil
}

// codecAccount asks a node what coding costs it.
func codecAccount(ctx context.Context, n *cluster.Node) (kvserver.Codec, error) {
	var got kvserver.Metrics
	if err := admin.Of(n).Call(ctx, http.MethodGet, "/metrics", nil, &got); err != nil {
		return kvserver.Codec{}, fmt.Errorf("read the codec metrics of %s: %w", n.Name(), err)
	}
	return got.Codec, nil
}

// watch looks at what is appended for a time, and longer, up to most, until
// there is enough of it.
func (m *codecMeter) watch(ctx context.Context, least, most time.Duration) error {
	for _, c := range m.nodes {
		if err := c.tail.Next(func([]byte) {}); err != nil {
			return err
		}
		c.saw = codecSeen{}
	}
	for begun := time.Now(); ; {
		if !fault.Sleep(ctx, least) {
			return ctx.Err()
		}
		few := ""
		for _, c := range m.nodes {
			if err := m.look(c); err != nil {
				return err
			}
			if c.saw.entries < codecLeast {
				few = fmt.Sprintf("only %d entries were appended to %s's log in %v", c.saw.entries, c.Name(),
					time.Since(begun).Round(time.Millisecond))
			}
		}
		if few == "" {
			return nil
		}
		if time.Since(begun) > most {
			return errors.New(few)
		}
	}
}

// look takes a few of the entries that a node has appended to its log since the
// last look: to read them costs as much as it costs the node.
func (m *codecMeter) look(c *codecNode) error {
	var some [][]byte
	taken := 0
	err := c.tail.Next(func(entry []byte) {
		if taken < codecLook {
			some = append(some, bytes.Clone(entry))
			taken += len(entry)
		}
	})
	if err != nil {
		return err
	}
	s := &c.saw
	for _, entry := range some {
		e, err := kvserver.ReadEntry(entry)
		if err != nil {
			return fmt.Errorf("an entry in %s's log: %w", c.Name(), err)
		}
		own, err := e.As(c.own.Name, c.own.BloatBytes, c.own.Fields)
		if err != nil {
			return err
		}
		codec := cmp.Or(m.ask.Codec, c.own.Name)
		asked, err := e.As(codec, c.own.BloatBytes+m.ask.BloatBytes, c.own.Fields+m.ask.Fields)
		if err != nil {
			return err
		}
		s.entries++
		s.commands += e.Commands
		s.bytes += e.Bytes
		s.codec = e.Codec
		s.ownBytes += own
		s.askedBytes += asked
		if e.Codec == c.own.Name && alike(e.Bytes, own) {
			s.own++
		}
		if e.Codec == codec && alike(e.Bytes, asked) {
			s.asked++
		}
	}
	return nil
}

func alike(a, b int) bool { return a == b || max(a, b)-min(a, b) <= int(codecAlike*float64(max(a, b))) }

func (l *codecSeen) perCommand(bytes int) int { return bytes / max(l.commands, 1) }

// same reports whether what is asked for is what was seen before.
func (l *codecSeen) same() bool { return l.asked == l.entries }

func (m *codecMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	short, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if ask, err := codecOf(d); err == nil && ask != m.ask {
		// what was seen was of another dose
		m.ask = ask
		m.begun = false
	}
	if !m.begun {
		m.begun = true
		for _, c := range m.nodes {
			err := c.tail.Next(func([]byte) {})
			if err == nil {
				c.before, err = codecAccount(short, c.Node)
			}
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			c.saw = codecSeen{}
		}
	}
	for fault.Sleep(ctx, codecEvery) { // not later: the fault may be over then
		for _, c := range m.nodes {
			if err := m.look(c); err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
		}
	}
	values := map[string]any{}
	var whys, bads []string
	for _, c := range m.nodes {
		now, err := codecAccount(short, c.Node)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		why, bad := c.judge(now, values)
		whys = append(whys, c.Name()+": "+why)
		if c.saw.entries < codecLeast {
			values = run.NotCalled.Mark(values)
		}
		if bad != "" {
			bads = append(bads, c.Name()+": "+bad)
		}
	}
	why := strings.Join(whys, "; ")
	return fault.Judge(values, why, bads)
}

// judge says what was seen of a node, and what of it is not as asked for, "" for nothing.
func (c *codecNode) judge(now kvserver.Codec, values map[string]any) (why, bad string) {
	s := &c.saw
	got := s.perCommand(s.bytes)
	want := s.perCommand(s.askedBytes)
	usual := s.perCommand(s.ownBytes)
	encode := perCommand(now.Encode, c.before.Encode)
	decode := perCommand(now.Decode, c.before.Decode)
	values["bytes"] = got
	values["asked_bytes"] = want
	values["usual_bytes"] = usual
	values["n"] = s.commands
	values["encode_ns"] = int64(encode)
	values["decode_ns"] = int64(decode)
	why = fmt.Sprintf("%d bytes per command in %s (baseline %d); n=%d in %d log entries; the target reports %s to "+
		"encode and %s to decode", got, s.codec, usual, s.commands, s.entries, fault.Short(encode), fault.Short(decode))
	switch {
	case s.entries < codecLeast:
		bad = fmt.Sprintf("only %d entries were appended to its log", s.entries)
	case float64(s.asked) < codecShare*float64(s.entries):
		bad = fmt.Sprintf("%d of %d entries have the requested %d bytes per command", s.asked, s.entries, want)
	}
	return why, bad
}

// perCommand is the mean of what was counted since.
func perCommand(now, was kvserver.Coding) time.Duration {
	if now.Commands < was.Commands { // a new process
		was = kvserver.Coding{}
	}
	return time.Duration((now.Entry.SumNS - was.Entry.SumNS) / max(int64(now.Commands-was.Commands), 1))
}

func (m *codecMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if err := m.watch(ctx, codecBase, codecWait); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}
	values := map[string]any{}
	for _, c := range m.nodes {
		values["bytes"] = c.saw.perCommand(c.saw.bytes)
		values["n"] = c.saw.commands
		if c.saw.own < c.saw.entries-1 { // one may have been on its way
			return fault.No(values, "%s: only %d of %d entries use the configured encoding; %d bytes per command",
				c.Name(), c.saw.own, c.saw.entries, c.saw.perCommand(c.saw.bytes))
		}
	}
	return fault.Yes(values, "entries use the configured encoding, %d bytes per command (n=%d)", values["bytes"],
		values["n"])
}

func (m *codecMeter) Close() error {
	if m.probe != nil {
		m.probe.close()
		m.probe = nil
	}
	return nil
}
