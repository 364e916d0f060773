package server

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"brownout/cluster"
	"brownout/faults/internal/admin"
	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/kvserver"
)

func (b *Bench) injectCodec(ctx context.Context, site fault.Site, d fault.Dose) (fault.Injection, error) {
	if r, _ := codecRequestOf(d); r == (kvserver.CodecRequest{}) {
		return nil, errors.New("codec.switch: set at least one of codec, bloat and fields")
	}
	return b.codecs.Inject(ctx, site.Nodes, d, codecRequestOf)
}

// codecRequestOf converts the parameters of codec.switch to a request for the target. The request may be empty, since a
// severity profile can scale the parameters down to zero.
func codecRequestOf(d fault.Dose) (kvserver.CodecRequest, error) {
	r := kvserver.CodecRequest{
		Codec: d.String("codec"), BloatBytes: int(d.Float("bloat_bytes")),
		Fields: int(d.Float("fields")),
	}
	if r.Codec == "same" {
		r.Codec = ""
	}
	if r.BloatBytes < 0 || r.Fields < 0 {
		return r, errors.New("codec.switch: bloat and fields cannot be negative")
	}
	return r, nil
}

// setCodec sends a node the combination of all codec requests: the codec of the latest request that names a codec, and
// the sums of the extra bytes and fields of all requests.
func (b *Bench) setCodec(ctx context.Context, node string, requests []kvserver.CodecRequest) error {
	var all kvserver.CodecRequest
	for _, r := range requests {
		if r.Codec != "" {
			all.Codec = r.Codec
		}
		all.BloatBytes += r.BloatBytes
		all.Fields += r.Fields
	}
	if err := admin.PostWithRetry(ctx, b.Bench, node, "/fault/codec", all); err != nil {
		return fmt.Errorf("switch the codec of %s: %w", node, err)
	}
	return nil
}

// A codecMeter reads the nodes' write-ahead logs from their disks, and checks the encoding of the log entries and their
// size per command. It sends a few writes itself only if the load leaves too few entries to read.
type codecMeter struct {
	bench     *Bench
	nodeNames []string
	request   kvserver.CodecRequest

	probe     *lockProbe // nil unless entries are missing
	nodes     []*codecNode
	measuring bool
}

// A codecNode is the state that a codecMeter keeps for one node.
type codecNode struct {
	*cluster.Node
	tail         *kvserver.LogTail
	configured   kvserver.Codec // the node's configured codec and its metrics at the baseline
	startMetrics kvserver.Codec // the node's codec metrics when the measurement began
	stats        codecStats
}

// The sampling settings of a codecMeter.
const (
	codecProbeInterval = 20 * time.Millisecond
	codecPollInterval  = 100 * time.Millisecond
	// bytes of log entries that are decoded per poll; at least one entry always is
	maxSampledBytes     = 16 << 10
	codecEntriesTimeout = 5 * time.Second // how long to wait for minCodecEntries entries
)

func newCodecMeter(b *Bench, site fault.Site, d fault.Dose) (fault.Meter, error) {
	ask, err := codecRequestOf(d)
	return &codecMeter{bench: b, nodeNames: site.Nodes, request: ask}, err
}

func (m *codecMeter) Baseline(ctx context.Context) (_ fault.Reading, err error) {
	nodes, err := m.bench.Nodes(m.nodeNames)
	if err != nil {
		return fault.Reading{}, err
	}
	for _, n := range nodes {
		c := &codecNode{Node: n}
		if c.configured, err = readCodecMetrics(ctx, n); err != nil {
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
	if err := m.collectEntries(ctx); err != nil {
		return fault.Reading{}, err
	}
	values := map[string]any{}
	for _, c := range m.nodes {
		values["bytes"] = c.stats.perCommand(c.stats.Bytes)
		values["n"] = c.stats.Commands
		if c.stats.allUseRequestedEncoding() {
			return fault.Reading{}, fmt.Errorf("%s already uses the requested encoding: %s, %d bytes per command",
				c.Name(), c.stats.Codec, c.stats.perCommand(c.stats.Bytes))
		}
	}
	return fault.Reading{Values: values}, nil
}

// readCodecMetrics returns a node's codec settings and the time that it has spent on encoding and decoding.
func readCodecMetrics(ctx context.Context, n *cluster.Node) (kvserver.Codec, error) {
	var got kvserver.Metrics
	if err := admin.NewClient(n).Call(ctx, http.MethodGet, "/metrics", nil, &got); err != nil {
		return kvserver.Codec{}, fmt.Errorf("read the codec metrics of %s: %w", n.Name(), err)
	}
	return got.Codec, nil
}

// collectEntries resets the nodes' stats, and samples their new log entries until each node has enough.
func (m *codecMeter) collectEntries(ctx context.Context) error {
	defer m.stopProbe()
	for _, c := range m.nodes {
		if err := c.tail.Next(func([]byte) {}); err != nil {
			return err
		}
		c.stats = codecStats{}
	}
	for begun := time.Now(); ; {
		if !clock.Sleep(ctx, codecPollInterval) {
			return ctx.Err()
		}
		tooFew := ""
		for _, c := range m.nodes {
			if err := m.sampleEntries(c); err != nil {
				return err
			}
			if c.stats.Entries < minCodecEntries {
				tooFew = fmt.Sprintf("only %d entries were appended to %s's log in %v", c.stats.Entries, c.Name(),
					time.Since(begun).Round(time.Millisecond))
			}
		}
		if tooFew == "" {
			return nil
		}
		if time.Since(begun) > codecEntriesTimeout {
			return errors.New(tooFew)
		}
		m.probeIfEntriesAreMissing(begun)
	}
}

// probeIfEntriesAreMissing sends writes while a node has too few entries for a verdict. The load gets two polls from
// since to provide them.
func (m *codecMeter) probeIfEntriesAreMissing(since time.Time) {
	areMissing := slices.ContainsFunc(m.nodes, func(c *codecNode) bool { return c.stats.Entries < minCodecEntries })
	if !areMissing {
		m.stopProbe()
	} else if m.probe == nil && time.Since(since) >= 2*codecPollInterval {
		intervals := probeIntervals{writes: codecProbeInterval}
		m.probe = startLockProbe(m.bench, m.nodes[0].Node, m.bench.Cluster.Nodes(), intervals)
	}
}

func (m *codecMeter) stopProbe() {
	if m.probe != nil {
		m.probe.close()
		m.probe = nil
	}
}

// sampleEntries adds to c.stats a few of the entries that the node has appended to its log since the last call. It
// takes only a few, because decoding them costs as much CPU as it costs the node.
func (m *codecMeter) sampleEntries(c *codecNode) error {
	var sampled [][]byte
	taken := 0
	err := c.tail.Next(func(entry []byte) {
		if taken < maxSampledBytes {
			sampled = append(sampled, bytes.Clone(entry))
			taken += len(entry)
		}
	})
	if err != nil {
		return err
	}
	for _, entry := range sampled {
		e, err := kvserver.ReadEntry(entry)
		if err != nil {
			return fmt.Errorf("an entry in %s's log: %w", c.Name(), err)
		}
		configuredSize, err := e.As(c.configured.Name, c.configured.BloatBytes, c.configured.Fields)
		if err != nil {
			return err
		}
		codec := cmp.Or(m.request.Codec, c.configured.Name)
		requestedSize, err := e.As(codec, c.configured.BloatBytes+m.request.BloatBytes,
			c.configured.Fields+m.request.Fields)
		if err != nil {
			return err
		}
		c.stats.add(e.Commands, encoding{e.Codec, e.Bytes}, encoding{c.configured.Name, configuredSize},
			encoding{codec, requestedSize})
	}
	return nil
}

func (m *codecMeter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	readCtx, cancel := metricsContext(ctx)
	defer cancel()
	if ask, err := codecRequestOf(d); err == nil && ask != m.request {
		// The parameters have changed, so the earlier samples no longer apply.
		m.request = ask
		m.measuring = false
	}
	if !m.measuring {
		m.measuring = true
		for _, c := range m.nodes {
			err := c.tail.Next(func([]byte) {})
			if err == nil {
				c.startMetrics, err = readCodecMetrics(readCtx, c.Node)
			}
			if err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
			c.stats = codecStats{}
		}
	}

	defer m.stopProbe()
	began := time.Now()
	for clock.Sleep(ctx, codecPollInterval) { // do not sample after ctx has ended, since the fault may be healed by then
		for _, c := range m.nodes {
			if err := m.sampleEntries(c); err != nil {
				return fault.Reading{}, fault.Answer{}, err
			}
		}
		m.probeIfEntriesAreMissing(began)
	}

	readCtx, cancel = metricsContext(ctx)
	defer cancel()
	var samples []codecSample
	for _, c := range m.nodes {
		now, err := readCodecMetrics(readCtx, c.Node)
		if err != nil {
			return fault.Reading{}, fault.Answer{}, err
		}
		samples = append(samples, codecSample{Name: c.Name(), codecStats: c.stats, Start: c.startMetrics, End: now})
	}
	return fault.Judge(judgeCodec, samples, d)
}

func (m *codecMeter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	if err := m.collectEntries(ctx); err != nil {
		return fault.Reading{}, fault.Answer{}, err
	}

	var samples []codecSample
	for _, c := range m.nodes {
		samples = append(samples, codecSample{Name: c.Name(), codecStats: c.stats})
	}
	return fault.JudgeHeal(judgeCodecHeal, samples)
}

func (m *codecMeter) Close() error { return nil }
