// Package stream checks the history of the producers and consumers of message streams.
//
// The checker applies these rules:
//
//   - Each value is published once, so a delivery identifies its publish.
//   - An offset has one message, and a publish that returned before another began has the lower offset.
//   - A message is lost only if a final read went beyond it. An empty batch proves nothing, because a replica may lag.
//   - A consumer that is behind must reach the marker, a message published after the load, from its own offset.
package stream

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/history/payload"
)

// Options supply facts about the run that a history does not record. The zero value makes no assumptions.
type Options struct {
	// FinalReads requires a final read of each stream. Otherwise a stream without one is complete if consumers have
	// received all its acknowledged messages.
	FinalReads bool
}

// New returns an empty checker for stream histories. It is also a [checker.Deriver] of delivery latencies.
func New(opt Options) checker.Checker {
	return &streamChecker{opt: opt, streams: map[string]*streamLog{}, numbers: map[string]int64{}}
}

// A streamChecker is the [checker.Checker] for stream histories. It keeps about 100 bytes for each message and 16 for
// each delivery.
type streamChecker struct {
	streams  map[string]*streamLog
	opt      Options
	texts    []string         // the values that are not of the form "v17"; see [streamChecker.valueID]
	numbers  map[string]int64 // the ID of each value in texts
	badReply string
	refusal  string // the error of the last publish that failed

	lost, duplicate, disorder, phantom anomaly.Set
	acknowledged, delivered            int
	unread                             string // describes the first stream that was not read to its end, or ""

	stalled  anomaly.Set
	followed int    // the number of cursors that either reached their marker or provably stalled
	behind   string // describes the first consumer that is behind without a proven stall, or ""
}

// A streamLog is the history of one stream.
type streamLog struct {
	key          string
	messages     []published
	batches      []fetched
	deliveries   []delivery
	cursors      []*cursor
	acknowledged int
	markers      map[int]int64 // by client: the value ID of the acknowledged marker for its final read
}

// A publishedMessage is a publish operation, and what consumers observed of its message.
type published struct {
	anomaly.Ref
	number   int64   // identifies the message's value; see [streamChecker.valueID]
	text     *string // the message's value, if valueID is negative
	offset   int64   // the offset in the acknowledgement, or -1
	outcome  history.Outcome
	first    *fetched // the first batch that contained the message, or nil
	seenAt   int64    // the message's offset in firstBatch
	latest   *fetched // scratch space that marks the message as part of the batch or read being checked
	final    bool     // set if a final read contained the message
	marker   bool     // set if the message was published before or after the load
	lost     bool     // set if a final read lacked the message
	repeated bool     // set if the message was delivered at two offsets
}

// position returns the message's offset, or -1 if that is unknown.
func (m *published) position() int64 {
	if m.offset < 0 && m.first != nil {
		return m.seenAt
	}
	return m.offset
}

// A fetchedBatch is a consume that returned messages, or any consume of a final read.
type fetched struct {
	anomaly.Ref
	from       int64
	start, end int // the batch's messages are streamLog.deliveries[start:end]
	client     int
	final      bool
}

// A delivery is a message in a batch.
type delivery struct{ offset, number int64 }

func (*streamChecker) Close() {}

func (c *streamChecker) Add(op *history.Op) {
	s := anomaly.Entry(c.streams, op.Key)
	reply := payload.Raw(op.Data).Field("reply")
	ok := op.Outcome == history.OK
	final := op.Phase == history.Final
	switch {
	case op.Kind == Publish && op.Value != nil:
		m := published{Ref: anomaly.RefOf(op), number: c.number(*op.Value), offset: -1, outcome: history.Unknown}
		m.marker = final || op.Phase == history.Preload
		if m.number < 0 {
			m.text = new(c.texts[^m.number])
		}
		switch op.Outcome { // assign constants, so that op's strings are not retained
		case history.OK:
			m.outcome = history.OK
			m.offset = reply.Field("offset").Number(-1)
		case history.Fail:
			m.outcome = history.Fail
		case history.Unknown:
		}
		switch {
		case op.Phase == history.Preload: // a preloaded message does not show that the store served the load
		case ok && final:
			if s.markers == nil {
				s.markers = map[int]int64{}
			}
			s.markers[op.Client] = m.number
		case ok:
			s.acknowledged++
		case op.Error != c.refusal:
			c.refusal = strings.Clone(op.Error)
		}
		s.messages = append(s.messages, m)
	case op.Kind == Consume:
		b := fetched{Ref: anomaly.RefOf(op), start: len(s.deliveries), client: op.Client, final: final}
		b.from = payload.Raw(op.Data).Field("request").Field("from").Number(0)
		list := reply.Field("messages")
		valid := !ok || list == "null" || strings.HasPrefix(string(list), "[")
		for m := range list.Items() {
			d := delivery{m.Field("offset").Number(-1), c.number(unquote(m.Field("value")))}
			valid = valid && d.offset >= 0
			s.deliveries = append(s.deliveries, d)
		}
		if !valid && c.badReply == "" {
			c.badReply = anomaly.BadReply(op, `"messages", a list of {"offset": INTEGER, "value": STRING}`)
		}
		b.end = len(s.deliveries)
		s.addBatch(op, b)
	}
}

func unquote(value payload.Raw) string {
	if strings.Contains(string(value), `\`) {
		var text string
		if err := json.Unmarshal([]byte(value), &text); err == nil {
			return text
		}
	}
	return value.Text()
}

// valueID returns a number that identifies a value. It is 17 for "v17". For any other form, it is the bitwise
// complement of the value's index in texts, and so is negative.
func (c *streamChecker) number(value string) int64 {
	digits, ok := strings.CutPrefix(value, "v")
	if n, err := strconv.ParseUint(digits, 10, 63); ok && err == nil && (digits[0] != '0' || digits == "0") {
		return int64(n)
	}
	if _, known := c.numbers[value]; !known {
		value = strings.Clone(value)
		c.numbers[value] = ^int64(len(c.texts))
		c.texts = append(c.texts, value)
	}
	return c.numbers[value]
}

func (c *streamChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	if c.badReply != "" {
		return []checker.Finding{anomaly.Malformed("stream", c.badReply)}, nil
	}
	keys := slices.Sorted(maps.Keys(c.streams))
	for _, key := range keys {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		s := c.streams[key]
		s.key = key
		byNumber := s.index()
		if len(byNumber) < len(s.messages) {
			why := fmt.Sprintf("a value was published to %s more than once; give each publish a unique value", key)
			return []checker.Finding{anomaly.Malformed("stream", why)}, nil
		}
		c.checkDeliveries(s, byNumber)
		placed := c.checkOffsets(s)
		c.checkLoss(s, byNumber)
		c.checkGaps(s, byNumber, placed)
		c.checkStalls(s, byNumber)
	}
	complete := anomaly.Check{
		Name: "complete", Main: true, N: c.acknowledged, Unit: "acknowledged messages",
		Passed:  fmt.Sprintf("%d acknowledged messages kept", c.acknowledged),
		Missing: "no publish was acknowledged" + anomaly.LastError(c.refusal),
	}
	var lag int64
	for op := range c.Derived {
		lag = max(lag, op.Return-op.Due)
	}
	if lag := time.Duration(lag); lag >= time.Second {
		complete.Passed += fmt.Sprintf("; consumers lagged by up to %v", lag.Round(100*time.Millisecond))
	}
	if c.unread != "" {
		complete.Undecided = "message loss undecided: " + c.unread
	}
	ofDeliveries := func(name, passed string) anomaly.Check {
		return anomaly.Check{Name: name, N: c.delivered, Unit: "deliveries", Passed: passed}
	}
	return []checker.Finding{
		c.lost.Finding(complete),
		c.duplicate.Finding(ofDeliveries("unique", fmt.Sprintf("no duplicate in %d deliveries", c.delivered))),
		c.disorder.Finding(ofDeliveries("ordered", "offsets rise in the order of publishing")),
		c.phantom.Finding(ofDeliveries("authentic", "every delivered message was published and not refused")),
		c.stalled.Finding(anomaly.Check{
			Name: "delivered", N: c.followed, Unit: "consumers", Undecided: c.behind,
			Passed:  fmt.Sprintf("%d consumers reached the end of their stream", c.followed),
			Missing: "no consumer followed its stream to a marker after the load",
		}),
	}, nil
}

// Derived implements [checker.Deriver].
func (c *streamChecker) Derived(yield func(*history.Op) bool) {
	for _, key := range slices.Sorted(maps.Keys(c.streams)) {
		if !c.streams[key].lags(yield) {
			return
		}
	}
}

func (s *streamLog) index() map[int64]*published {
	byNumber := make(map[int64]*published, len(s.messages))
	for i := range s.messages {
		byNumber[s.messages[i].number] = &s.messages[i]
	}
	return byNumber
}

// checkDeliveries compares each delivery with its publish and with earlier deliveries.
func (c *streamChecker) checkDeliveries(s *streamLog, byNumber map[int64]*published) {
	c.delivered += len(s.deliveries)
	for i := range s.batches {
		b := &s.batches[i]
		before := delivery{offset: -1}
		for _, d := range s.deliveries[b.start:b.end] {
			m := byNumber[d.number]
			switch {
			case m == nil:
				c.phantom.Add("phantom message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s has %s at offset %d, which was never published to it", s.key, c.value(d),
						d.offset), []checker.Step{b.delivered(c.value(d), d.offset)}
				})
				continue
			case m.outcome == history.Fail && m.first == nil:
				c.phantom.Add("refused message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s has %s, whose publish had failed", s.key, m),
						m.steps(b.delivered(m, d.offset))
				})
			case b.Returned < m.Sent:
				c.phantom.Add("phantom message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s had %s before it was published", s.key, m), m.steps(b.delivered(m, d.offset))
				})
			}
			switch {
			case m.first == nil:
				m.first = b
				m.seenAt = d.offset
			case m.seenAt != d.offset && !m.repeated:
				m.repeated = true
				c.duplicate.Add("duplicate message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s has %s at offsets %d and %d, but it was published once", s.key, m, m.seenAt,
						d.offset), m.steps(m.first.delivered(m, m.seenAt), b.delivered(m, d.offset))
				})
			case m.seenAt == d.offset && (m.latest == b || d.offset < b.from):
				c.duplicate.Add("duplicate delivery", func() (string, []checker.Step) {
					return fmt.Sprintf("a consumer of %s received %s again after it had passed offset %d", s.key, m,
						d.offset), []checker.Step{m.latest.delivered(m, d.offset), b.delivered(m, d.offset)}
				})
				continue
			}
			if d.offset < b.from || d.offset < before.offset {
				c.disorder.Add("reordered delivery", func() (string, []checker.Step) {
					return fmt.Sprintf("a consumer of %s received offset %d after it had passed offset %d", s.key,
						d.offset, max(b.from-1, before.offset)), []checker.Step{b.delivered(m, d.offset)}
				})
			}
			m.latest = b
			m.final = m.final || b.final
			before = d
		}
	}
}

// checkOffsets checks that each offset has one message, and that offsets follow real-time order. It returns the
// messages whose offset is known, sorted by offset.
func (c *streamChecker) checkOffsets(s *streamLog) (placed []*published) {
	for i := range s.messages {
		m := &s.messages[i]
		if m.position() >= 0 {
			placed = append(placed, m)
		}
		if m.first != nil && !m.repeated && m.seenAt != m.position() {
			c.disorder.Add("changed offset", func() (string, []checker.Step) {
				return fmt.Sprintf("%s has %s at offset %d, but acknowledged it at offset %d", s.key, m, m.seenAt,
					m.offset), m.steps(m.first.delivered(m, m.seenAt))
			})
		}
	}
	slices.SortFunc(placed, func(a, b *published) int {
		return cmp.Or(cmp.Compare(a.position(), b.position()), cmp.Compare(b.Sent, a.Sent))
	})
	var earliest *published // the acknowledged message at a higher offset that returned first
	for i, m := range slices.Backward(placed) {
		switch {
		case i+1 < len(placed) && placed[i+1].position() == m.position():
			c.disorder.Add("reused offset", func() (string, []checker.Step) {
				return fmt.Sprintf("%s gave offset %d to both %s and %s", s.key, m.position(), placed[i+1], m),
					append(placed[i+1].placement(), m.placement()...)
			})
		case earliest != nil && earliest.Returned < m.Sent:
			c.disorder.Add("reordered message", func() (string, []checker.Step) {
				return fmt.Sprintf("%s has %s at offset %d, but %s was acknowledged earlier and has offset %d",
						s.key, m, m.position(), earliest, earliest.position()),
					append(earliest.placement(), m.placement()...)
			})
		}
		if m.outcome == history.OK && (earliest == nil || m.Returned < earliest.Returned) {
			earliest = m
		}
	}
	return placed
}

// checkLoss checks each client's final read for lost messages. One read that reaches the end of the stream is enough
// for a verdict.
func (c *streamChecker) checkLoss(s *streamLog, byNumber map[int64]*published) {
	reads := map[int][]*fetched{}
	for i := range s.batches {
		if b := &s.batches[i]; b.final {
			reads[b.client] = append(reads[b.client], b)
		}
	}
	c.acknowledged += s.acknowledged
	decided := s.acknowledged == 0
	for _, client := range slices.Sorted(maps.Keys(reads)) {
		decided = c.checkRead(s, byNumber, reads[client]) || decided
	}
	if len(reads) == 0 && !c.opt.FinalReads {
		i := slices.IndexFunc(s.messages, func(m published) bool { return m.outcome == history.OK && m.first == nil })
		if i >= 0 {
			c.unread = cmp.Or(c.unread, fmt.Sprintf("no consumer of %s read as far as %s", s.key, &s.messages[i]))
		}
		return
	}
	switch {
	case decided || c.unread != "":
	case len(s.markers) == 0:
		c.unread = fmt.Sprintf("%s acknowledged no publish after the run, so its final read may be stale", s.key)
	default:
		c.unread = fmt.Sprintf("the final read of %s did not reach the end of the stream", s.key)
	}
}

// checkFinalRead finds the messages that a final read skipped: the read went beyond their offset, or reached a marker
// that was published after them. Empty batches prove nothing, because the replica may lag. It reports whether the read
// shows for every message whether it was kept or lost.
func (c *streamChecker) checkRead(s *streamLog, byNumber map[int64]*published, read []*fetched) (decided bool) {
	id := read[0]
	reached := int64(-1)
	for _, b := range read {
		reached = max(reached, s.lastOffset(b))
		s.mark(b, byNumber, id)
	}
	began := id.Sent
	ended := false
	if number, ok := s.markers[id.client]; ok {
		began = byNumber[number].Sent
		ended = byNumber[number].latest == id
	}
	decided = true
	for i := range s.messages {
		m := &s.messages[i]
		how := "delivered"
		if m.outcome == history.OK {
			how = "acknowledged"
		}
		earlier := m.outcome == history.OK && m.Returned <= began || m.first != nil && m.first.Returned <= began
		passed := m.position() >= 0 && m.position() <= reached && m.Sent < read[len(read)-1].Returned
		switch {
		case m.latest == id || m.lost || !earlier && !passed:
		case ended || passed:
			m.lost = true
			c.lost.Add("lost message", func() (string, []checker.Step) {
				at := slices.IndexFunc(read, func(b *fetched) bool { return s.lastOffset(b) >= m.position() })
				if at < 0 || m.position() < 0 {
					at = len(read) - 1
				}
				text := fmt.Sprintf("%s was %s, but a final read of %s does not have it", m, how, s.key)
				if m.final {
					text += ", while another one does"
				}
				return text, append(m.placement(), s.without(read[at], m))
			})
		default:
			decided = false
		}
	}
	return decided
}

// markBatch sets lastBatch to latest in every message of batch b.
func (s *streamLog) mark(b *fetched, byNumber map[int64]*published, latest *fetched) {
	for _, d := range s.deliveries[b.start:b.end] {
		if m := byNumber[d.number]; m != nil {
			m.latest = latest
		}
	}
}

// checkGaps finds the messages that a consumer skipped, except those already reported as lost.
func (c *streamChecker) checkGaps(s *streamLog, byNumber map[int64]*published, placed []*published) {
	for i := range s.batches {
		b := &s.batches[i]
		if b.final {
			continue
		}
		s.mark(b, byNumber, b)
		last := s.lastOffset(b)
		at := sort.Search(len(placed), func(i int) bool { return placed[i].position() >= b.from })
		for ; at < len(placed) && placed[at].position() <= last; at++ {
			// If two messages have this offset, the offset was reused, and the consumer skipped nothing.
			m := placed[at]
			moved := m.first != nil && m.seenAt != m.position()
			reused := at > 0 && placed[at-1].position() == m.position() ||
				at+1 < len(placed) && placed[at+1].position() == m.position()
			if !m.lost && m.latest != b && !moved && m.Sent < b.Returned && !reused {
				c.lost.Add("skipped message", func() (string, []checker.Step) {
					return fmt.Sprintf("a consumer of %s passed offset %d without receiving %s", s.key,
						m.position(), m), append(m.placement(), s.without(b, m))
				})
			}
		}
	}
}

// lastOffset returns the highest offset in a batch, or -1.
func (s *streamLog) lastOffset(b *fetched) int64 {
	last := int64(-1)
	for _, d := range s.deliveries[b.start:b.end] {
		last = max(last, d.offset)
	}
	return last
}

func (c *streamChecker) value(d delivery) string {
	if d.number < 0 {
		return fmt.Sprintf("%.40q", c.texts[^d.number])
	}
	return fmt.Sprint("v", d.number)
}

func (m *published) String() string {
	if m.text != nil {
		return fmt.Sprintf("%.40q", *m.text)
	}
	return fmt.Sprint("v", m.number)
}

// steps returns the message's publish, followed by more steps.
func (m *published) steps(more ...checker.Step) []checker.Step {
	step := m.Step(m.Sent, "publish of %s sent; outcome %s", m, m.outcome)
	if m.offset >= 0 {
		step = m.Step(m.Returned, "publish of %s acknowledged at offset %d", m, m.offset)
	}
	return append([]checker.Step{step}, more...)
}

// offsetSteps returns the steps that prove the message's offset.
func (m *published) placement() []checker.Step {
	if m.offset < 0 && m.first != nil {
		return m.steps(m.first.delivered(m, m.seenAt))
	}
	return m.steps()
}

func (b *fetched) String() string {
	if b.final {
		return fmt.Sprintf("final read by client %d from offset %d", b.client, b.from)
	}
	return fmt.Sprintf("consume by client %d from offset %d", b.client, b.from)
}

func (b *fetched) delivered(value any, offset int64) checker.Step {
	return b.Step(b.Returned, "%s returned %s at offset %d", b, value, offset)
}

// stepWithout returns a step that describes batch b as lacking message m.
func (s *streamLog) without(b *fetched, m *published) checker.Step {
	if b.end == b.start {
		return b.Step(b.Returned, "%s returned nothing", b)
	}
	return b.Step(b.Returned, "%s returned offsets up to %d, without %s", b, s.lastOffset(b), m)
}
