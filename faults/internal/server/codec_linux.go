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

// codecOf converts the parameters of codec.switch to a request. The request may be empty, since a profile can scale the
// parameters down to zero.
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

// setCodec sends a node the combination of all codec requests: the codec of the latest one that names a codec, and the
// sums of their extra bytes and fields.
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

// A codecMeter reads the nodes' logs from their disks, and checks the encoding of the entries and their size per
// command. It sends a few writes itself, so that there are entries to read.
type codecMeter struct {
	b     *Bench
	names []string
	ask   kvserver.CodecRequest

	probe *lockProbe
	nodes []*codecNode
	begun bool
}

// A codecNode is the state that a codecMeter keeps for one node.
type codecNode struct {
	*cluster.Node
	tail   *kvserver.LogTail
	own    kvserver.Codec // the node's configured codec and its metrics at the baseline
	before kvserver.Codec // the node's codec metrics when the measurement began
	saw    codecSeen
}

// codecStats summarizes the entries that were read from a node's log.
type codecSeen struct {
	entries, asked, own int // number of entries: in total, in the requested encoding, in the configured encoding
	commands, bytes     int
	askedBytes          int // size that the same commands would have in the requested encoding
	ownBytes            int
	codec               string // codec of the last entry
}

// Limits and tolerances of a codecMeter.
const (
	codecLeast = 5 // per node, for a conclusion
	codecBase  = 200 * time.Millisecond
	codecEvery = 100 * time.Millisecond
	codecLook  = 16 << 10        // bytes of entries decoded per poll; always at least one entry
	codecWait  = 5 * time.Second // how long to wait for minCodecEntries entries
	codecAlike = 0.02            // relative; gob numbers its types in order of use, which may take a byte more
	codecShare = 0.9             // below 1, since some entries are in flight at the injection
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
		// A node's data is stored in a directory on the host, unless the node has its own block device.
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

// readCodecMetrics returns a node's codec settings and the time that it has spent on encoding and decoding.
func codecAccount(ctx context.Context, n *cluster.Node) (kvserver.Codec, error) {
	var got kvserver.Metrics
	if err := admin.Of(n).Call(ctx, http.MethodGet, "/metrics", nil, &got); err != nil {
		return kvserver.Codec{}, fmt.Errorf("read the codec metrics of %s: %w", n.Name(), err)
	}
	return got.Codec, nil
}

// collectEntries resets the nodes' stats, and samples their new log entries every interval until each has enough. It
// fails after the timeout.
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

// sampleEntries adds to c.stats a few of the entries that the node has appended to its log since the last call. It
// takes only a few, because decoding them costs as much CPU as it costs the node.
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

// allAsRequested reports whether all entries have the requested encoding.
func (l *codecSeen) same() bool { return l.asked == l.entries }

func (m *codecMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	short, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if ask, err := codecOf(d); err == nil && ask != m.ask {
		// The parameters have changed, so the earlier samples no longer apply.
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
	for fault.Sleep(ctx, codecEvery) { // do not sample after ctx has ended, since the fault may be healed by then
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

// judge adds a node's measurements to values and summarizes them in why. bad describes a deviation from the request,
// and is "" if there is none.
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

// codingTimePerCommand returns the mean coding time per command between the readings was and now.
func perCommand(now, was kvserver.Coding) time.Duration {
	if now.Commands < was.Commands { // the node has restarted, which resets its counters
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
		if c.saw.own < c.saw.entries-1 { // one entry may have been in flight during the heal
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
