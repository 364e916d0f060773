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
	// FinalReads requires that each stream is read from its start at the end of the run. If it is not set, a stream
	// without such a final read is complete if consumers have received all its acknowledged messages.
	FinalReads bool
}

// New returns an empty checker for stream histories. It is also a [checker.Deriver] of delivery latencies.
func New(opt Options) checker.Checker {
	return &streamChecker{opt: opt, streams: map[string]*streamLog{}, idsByText: map[string]int64{}}
}

// A streamChecker is the [checker.Checker] for stream histories. It keeps about 100 bytes for each message and 16 for
// each delivery.
type streamChecker struct {
	streams          map[string]*streamLog
	opt              Options
	irregularValues  []string         // the values that are not of the form "v17"; see [streamChecker.valueID]
	idsByText        map[string]int64 // the ID of each value in irregularValues
	malformedReason  string
	lastPublishError string // the error of the last publish that failed

	lostMessages, duplicateMessages, misorderedMessages, phantomMessages anomaly.Set
	numAcknowledged, numDeliveries                                       int
	// unreadReason describes the first stream that was not read to its end. It is "" if there is none.
	unreadReason string

	stalledConsumers      anomaly.Set
	numCheckedReaders     int    // the number of readers that either reached the end of their stream or provably stalled
	laggingConsumerReason string // describes the first consumer that is behind without a proven stall, or ""
}

// A streamLog is the history of one stream.
type streamLog struct {
	key             string
	messages        []publishedMessage
	batches         []fetchedBatch
	deliveries      []delivery
	cursors         []*readerCursor
	numAcknowledged int
	// markerByClient maps a client to the value ID of its marker: the message that it published, with an
	// acknowledgement, to mark the end of its final read.
	markerByClient map[int]int64
}

// A publishedMessage is a publish operation, and what consumers observed of its message.
type publishedMessage struct {
	anomaly.OpRef
	valueID         int64   // identifies the message's value; see [streamChecker.valueID]
	text            *string // the message's value, if valueID is negative
	ackedOffset     int64   // the offset in the acknowledgement, or -1
	outcome         history.Outcome
	firstBatch      *fetchedBatch // the first batch that contained the message, or nil
	deliveredOffset int64         // the message's offset in firstBatch
	// a temporary tag, which marks the message as part of the batch or read being checked
	batchTag          *fetchedBatch
	inFinalRead       bool // set if a final read contained the message
	isOutsideWorkload bool // set if the message was published before or after the workload, not as part of it
	lost              bool // set if a final read lacked the message
	duplicated        bool // set if the message was delivered at two offsets
}

// knownOffset returns the message's offset, or -1 if that is unknown.
func (m *publishedMessage) knownOffset() int64 {
	if m.ackedOffset < 0 && m.firstBatch != nil {
		return m.deliveredOffset
	}
	return m.ackedOffset
}

// A fetchedBatch is the reply to a consume that returned messages, or to any consume of a final read.
type fetchedBatch struct {
	anomaly.OpRef
	requestedOffset int64
	start, end      int // the batch's messages are streamLog.deliveries[start:end]
	client          int
	isFinalRead     bool
}

// A delivery is a message in a batch.
type delivery struct{ offset, valueID int64 }

func (*streamChecker) Close() {}

func (c *streamChecker) Add(op *history.Op) {
	s := anomaly.GetOrCreate(c.streams, op.Key)
	reply := payload.Raw(op.Data).Field("reply")
	ok := op.Outcome == history.OK
	final := op.Phase == history.Final
	switch {
	case op.Kind == Publish && op.Value != nil:
		m := publishedMessage{
			OpRef: anomaly.NewOpRef(op), valueID: c.valueID(*op.Value), ackedOffset: -1,
			outcome: history.Unknown,
		}
		m.isOutsideWorkload = final || op.Phase == history.Preload
		if m.valueID < 0 {
			m.text = new(c.irregularValues[^m.valueID])
		}
		switch op.Outcome { // assign constants, so that op's strings are not retained
		case history.OK:
			m.outcome = history.OK
			m.ackedOffset = reply.Field("offset").Number(-1)
		case history.Fail:
			m.outcome = history.Fail
		case history.Unknown:
		}
		switch {
		case op.Phase == history.Preload: // a preloaded message does not show that the store served the workload
		case ok && final:
			if s.markerByClient == nil {
				s.markerByClient = map[int]int64{}
			}
			s.markerByClient[op.Client] = m.valueID
		case ok:
			s.numAcknowledged++
		case op.Error != c.lastPublishError:
			c.lastPublishError = strings.Clone(op.Error)
		}
		s.messages = append(s.messages, m)
	case op.Kind == Consume:
		b := fetchedBatch{OpRef: anomaly.NewOpRef(op), start: len(s.deliveries), client: op.Client, isFinalRead: final}
		b.requestedOffset = payload.Raw(op.Data).Field("request").Field("from").Number(0)
		list := reply.Field("messages")
		valid := !ok || list == "null" || strings.HasPrefix(string(list), "[")
		for m := range list.Items() {
			d := delivery{m.Field("offset").Number(-1), c.valueID(unquote(m.Field("value")))}
			valid = valid && d.offset >= 0
			s.deliveries = append(s.deliveries, d)
		}
		if !valid && c.malformedReason == "" {
			c.malformedReason = anomaly.DescribeBadReply(op,
				`"messages", a list of {"offset": INTEGER, "value": STRING}`)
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
// complement of the value's index in irregularValues, and so is negative.
func (c *streamChecker) valueID(value string) int64 {
	digits, ok := strings.CutPrefix(value, "v")
	if n, err := strconv.ParseUint(digits, 10, 63); ok && err == nil && (digits[0] != '0' || digits == "0") {
		return int64(n)
	}
	if _, known := c.idsByText[value]; !known {
		value = strings.Clone(value)
		c.idsByText[value] = ^int64(len(c.irregularValues))
		c.irregularValues = append(c.irregularValues, value)
	}
	return c.idsByText[value]
}

func (c *streamChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	if c.malformedReason != "" {
		return []checker.Finding{anomaly.MalformedFinding("stream", c.malformedReason)}, nil
	}
	keys := slices.Sorted(maps.Keys(c.streams))
	for _, key := range keys {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		s := c.streams[key]
		s.key = key
		byValueID := s.messagesByValueID()
		if len(byValueID) < len(s.messages) {
			why := fmt.Sprintf("a value was published to %s more than once; give each publish a unique value", key)
			return []checker.Finding{anomaly.MalformedFinding("stream", why)}, nil
		}
		c.checkDeliveries(s, byValueID)
		byOffset := c.checkOffsets(s)
		c.checkLoss(s, byValueID)
		c.checkSkippedMessages(s, byValueID, byOffset)
		c.checkStalls(s, byValueID)
	}
	complete := anomaly.Check{
		Name: "complete", Main: true, N: c.numAcknowledged, Unit: "acknowledged messages",
		PassedReason: fmt.Sprintf("%d acknowledged messages kept", c.numAcknowledged),
		Missing:      "no publish was acknowledged" + anomaly.LastErrorSuffix(c.lastPublishError),
	}
	var lag int64
	for op := range c.Derived {
		lag = max(lag, op.Return-op.Due)
	}
	if lag := time.Duration(lag); lag >= time.Second {
		complete.PassedReason += fmt.Sprintf("; consumers lagged by up to %v", lag.Round(100*time.Millisecond))
	}
	if c.unreadReason != "" {
		complete.UndecidedReason = "message loss undecided: " + c.unreadReason
	}
	ofDeliveries := func(name, passed string) anomaly.Check {
		return anomaly.Check{Name: name, N: c.numDeliveries, Unit: "deliveries", PassedReason: passed}
	}
	return []checker.Finding{
		c.lostMessages.Finding(complete),
		c.duplicateMessages.Finding(ofDeliveries("unique",
			fmt.Sprintf("no duplicate in %d deliveries", c.numDeliveries))),
		c.misorderedMessages.Finding(ofDeliveries("ordered", "offsets rise in the order of publishing")),
		c.phantomMessages.Finding(ofDeliveries("authentic", "every delivered message was published and not refused")),
		c.stalledConsumers.Finding(anomaly.Check{
			Name: "delivered", N: c.numCheckedReaders, Unit: "consumers", UndecidedReason: c.laggingConsumerReason,
			PassedReason: fmt.Sprintf("%d consumers reached the end of their stream", c.numCheckedReaders),
			Missing:      "no consumer followed its stream to a marker after the load",
		}),
	}, nil
}

// Derived implements [checker.Deriver].
func (c *streamChecker) Derived(yield func(*history.Op) bool) {
	for _, key := range slices.Sorted(maps.Keys(c.streams)) {
		if !c.streams[key].yieldDeliveryLatencies(yield) {
			return
		}
	}
}

func (s *streamLog) messagesByValueID() map[int64]*publishedMessage {
	byValueID := make(map[int64]*publishedMessage, len(s.messages))
	for i := range s.messages {
		byValueID[s.messages[i].valueID] = &s.messages[i]
	}
	return byValueID
}

// checkDeliveries compares each delivery with its publish and with earlier deliveries.
func (c *streamChecker) checkDeliveries(s *streamLog, byValueID map[int64]*publishedMessage) {
	c.numDeliveries += len(s.deliveries)
	for i := range s.batches {
		b := &s.batches[i]
		previous := delivery{offset: -1}
		for _, d := range s.deliveries[b.start:b.end] {
			m := byValueID[d.valueID]
			switch {
			case m == nil:
				c.phantomMessages.Add("phantom message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s has %s at offset %d, which was never published to it", s.key,
						c.formatValue(d),
						d.offset), []checker.Step{b.deliveryStep(c.formatValue(d), d.offset)}
				})
				continue
			case m.outcome == history.Fail && m.firstBatch == nil:
				c.phantomMessages.Add("refused message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s has %s, whose publish had failed", s.key, m),
						m.conflictSteps(b.deliveryStep(m, d.offset))
				})
			case b.Returned < m.Sent:
				c.phantomMessages.Add("phantom message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s had %s before it was published", s.key,
						m), m.conflictSteps(b.deliveryStep(m, d.offset))
				})
			}
			switch {
			case m.firstBatch == nil:
				m.firstBatch = b
				m.deliveredOffset = d.offset
			case m.deliveredOffset != d.offset && !m.duplicated:
				m.duplicated = true
				c.duplicateMessages.Add("duplicate message", func() (string, []checker.Step) {
					return fmt.Sprintf("%s has %s at offsets %d and %d, but it was published once", s.key, m,
							m.deliveredOffset,
							d.offset), m.conflictSteps(m.firstBatch.deliveryStep(m, m.deliveredOffset),
							b.deliveryStep(m, d.offset))
				})
			case m.deliveredOffset == d.offset && (m.batchTag == b || d.offset < b.requestedOffset):
				c.duplicateMessages.Add("duplicate delivery", func() (string, []checker.Step) {
					return fmt.Sprintf("a consumer of %s received %s again after it had passed offset %d", s.key, m,
						d.offset), []checker.Step{m.batchTag.deliveryStep(m, d.offset), b.deliveryStep(m, d.offset)}
				})
				continue
			}
			if d.offset < b.requestedOffset || d.offset < previous.offset {
				c.misorderedMessages.Add("reordered delivery", func() (string, []checker.Step) {
					return fmt.Sprintf("a consumer of %s received offset %d after it had passed offset %d", s.key,
						d.offset, max(b.requestedOffset-1,
							previous.offset)), []checker.Step{b.deliveryStep(m, d.offset)}
				})
			}
			m.batchTag = b
			m.inFinalRead = m.inFinalRead || b.isFinalRead
			previous = d
		}
	}
}

// checkOffsets checks that each offset has one message, and that offsets follow real-time order. It returns the
// messages whose offset is known, sorted by offset.
func (c *streamChecker) checkOffsets(s *streamLog) (byOffset []*publishedMessage) {
	for i := range s.messages {
		m := &s.messages[i]
		if m.knownOffset() >= 0 {
			byOffset = append(byOffset, m)
		}
		if m.firstBatch != nil && !m.duplicated && m.deliveredOffset != m.knownOffset() {
			c.misorderedMessages.Add("changed offset", func() (string, []checker.Step) {
				return fmt.Sprintf("%s has %s at offset %d, but acknowledged it at offset %d", s.key, m,
					m.deliveredOffset,
					m.ackedOffset), m.conflictSteps(m.firstBatch.deliveryStep(m, m.deliveredOffset))
			})
		}
	}
	slices.SortFunc(byOffset, func(a, b *publishedMessage) int {
		return cmp.Or(cmp.Compare(a.knownOffset(), b.knownOffset()), cmp.Compare(b.Sent, a.Sent))
	})
	var earliest *publishedMessage // the acknowledged message at a higher offset that returned first
	for i, m := range slices.Backward(byOffset) {
		switch {
		case i+1 < len(byOffset) && byOffset[i+1].knownOffset() == m.knownOffset():
			c.misorderedMessages.Add("reused offset", func() (string, []checker.Step) {
				return fmt.Sprintf("%s gave offset %d to both %s and %s", s.key, m.knownOffset(), byOffset[i+1], m),
					append(byOffset[i+1].offsetSteps(), m.offsetSteps()...)
			})
		case earliest != nil && earliest.Returned < m.Sent:
			c.misorderedMessages.Add("reordered message", func() (string, []checker.Step) {
				return fmt.Sprintf("%s has %s at offset %d, but %s was acknowledged earlier and has offset %d",
						s.key, m, m.knownOffset(), earliest, earliest.knownOffset()),
					append(earliest.offsetSteps(), m.offsetSteps()...)
			})
		}
		if m.outcome == history.OK && (earliest == nil || m.Returned < earliest.Returned) {
			earliest = m
		}
	}
	return byOffset
}

// checkLoss checks each client's final read for lost messages. One read that reaches the end of the stream is enough
// for a verdict.
func (c *streamChecker) checkLoss(s *streamLog, byValueID map[int64]*publishedMessage) {
	reads := map[int][]*fetchedBatch{}
	for i := range s.batches {
		if b := &s.batches[i]; b.isFinalRead {
			reads[b.client] = append(reads[b.client], b)
		}
	}
	c.numAcknowledged += s.numAcknowledged
	decided := s.numAcknowledged == 0
	for _, client := range slices.Sorted(maps.Keys(reads)) {
		decided = c.checkFinalRead(s, byValueID, reads[client]) || decided
	}
	if len(reads) == 0 && !c.opt.FinalReads {
		i := slices.IndexFunc(s.messages,
			func(m publishedMessage) bool { return m.outcome == history.OK && m.firstBatch == nil })
		if i >= 0 {
			c.unreadReason = cmp.Or(c.unreadReason,
				fmt.Sprintf("no consumer of %s read as far as %s", s.key, &s.messages[i]))
		}
		return
	}
	switch {
	case decided || c.unreadReason != "":
	case len(s.markerByClient) == 0:
		c.unreadReason = fmt.Sprintf("%s acknowledged no publish after the run, so its final read may be stale", s.key)
	default:
		c.unreadReason = fmt.Sprintf("the final read of %s did not reach the end of the stream", s.key)
	}
}

// checkFinalRead finds the messages that a final read skipped: the read went beyond their offset, or reached the end
// marker that was published after them. Empty batches prove nothing, because the replica may lag. It reports whether
// the read shows for every message whether it was kept or lost.
func (c *streamChecker) checkFinalRead(
	s *streamLog, byValueID map[int64]*publishedMessage, read []*fetchedBatch,
) (decided bool) {
	firstBatch := read[0]
	reached := int64(-1)
	for _, b := range read {
		reached = max(reached, s.lastOffset(b))
		s.markBatch(b, byValueID, firstBatch)
	}
	began := firstBatch.Sent
	ended := false
	if number, ok := s.markerByClient[firstBatch.client]; ok {
		began = byValueID[number].Sent
		ended = byValueID[number].batchTag == firstBatch
	}
	decided = true
	for i := range s.messages {
		m := &s.messages[i]
		verb := "delivered"
		if m.outcome == history.OK {
			verb = "acknowledged"
		}
		earlier := (m.outcome == history.OK && m.Returned <= began) ||
			(m.firstBatch != nil && m.firstBatch.Returned <= began)
		passed := m.knownOffset() >= 0 && m.knownOffset() <= reached && m.Sent < read[len(read)-1].Returned
		switch {
		case m.batchTag == firstBatch || m.lost || (!earlier && !passed):
		case ended || passed:
			m.lost = true
			c.lostMessages.Add("lost message", func() (string, []checker.Step) {
				at := slices.IndexFunc(read, func(b *fetchedBatch) bool { return s.lastOffset(b) >= m.knownOffset() })
				if at < 0 || m.knownOffset() < 0 {
					at = len(read) - 1
				}
				text := fmt.Sprintf("%s was %s, but a final read of %s does not have it", m, verb, s.key)
				if m.inFinalRead {
					text += ", while another one does"
				}
				return text, append(m.offsetSteps(), s.missingMessageStep(read[at], m))
			})
		default:
			decided = false
		}
	}
	return decided
}

// markBatch tags every message of batch b by setting its batchTag to tag.
func (s *streamLog) markBatch(b *fetchedBatch, byValueID map[int64]*publishedMessage, tag *fetchedBatch) {
	for _, d := range s.deliveries[b.start:b.end] {
		if m := byValueID[d.valueID]; m != nil {
			m.batchTag = tag
		}
	}
}

// checkSkippedMessages finds the messages that a consumer skipped, except those already reported as lost.
func (c *streamChecker) checkSkippedMessages(
	s *streamLog, byValueID map[int64]*publishedMessage, byOffset []*publishedMessage,
) {
	for i := range s.batches {
		b := &s.batches[i]
		if b.isFinalRead {
			continue
		}
		s.markBatch(b, byValueID, b)
		last := s.lastOffset(b)
		at := sort.Search(len(byOffset), func(i int) bool { return byOffset[i].knownOffset() >= b.requestedOffset })
		for ; at < len(byOffset) && byOffset[at].knownOffset() <= last; at++ {
			// If two messages have this offset, the offset was reused, and the consumer skipped nothing.
			m := byOffset[at]
			moved := m.firstBatch != nil && m.deliveredOffset != m.knownOffset()
			reused := (at > 0 && byOffset[at-1].knownOffset() == m.knownOffset()) ||
				(at+1 < len(byOffset) && byOffset[at+1].knownOffset() == m.knownOffset())
			if !m.lost && m.batchTag != b && !moved && m.Sent < b.Returned && !reused {
				c.lostMessages.Add("skipped message", func() (string, []checker.Step) {
					return fmt.Sprintf("a consumer of %s passed offset %d without receiving %s", s.key,
						m.knownOffset(), m), append(m.offsetSteps(), s.missingMessageStep(b, m))
				})
			}
		}
	}
}

// lastOffset returns the highest offset in a batch, or -1.
func (s *streamLog) lastOffset(b *fetchedBatch) int64 {
	last := int64(-1)
	for _, d := range s.deliveries[b.start:b.end] {
		last = max(last, d.offset)
	}
	return last
}

func (c *streamChecker) formatValue(d delivery) string {
	if d.valueID < 0 {
		return fmt.Sprintf("%.40q", c.irregularValues[^d.valueID])
	}
	return fmt.Sprint("v", d.valueID)
}

func (m *publishedMessage) String() string {
	if m.text != nil {
		return fmt.Sprintf("%.40q", *m.text)
	}
	return fmt.Sprint("v", m.valueID)
}

// conflictSteps returns the step that describes the message's publish, followed by the steps in more.
func (m *publishedMessage) conflictSteps(more ...checker.Step) []checker.Step {
	step := m.Step(m.Sent, "publish of %s sent; outcome %s", m, m.outcome)
	if m.ackedOffset >= 0 {
		step = m.Step(m.Returned, "publish of %s acknowledged at offset %d", m, m.ackedOffset)
	}
	return append([]checker.Step{step}, more...)
}

// offsetSteps returns the steps of a conflict that prove the message's offset.
func (m *publishedMessage) offsetSteps() []checker.Step {
	if m.ackedOffset < 0 && m.firstBatch != nil {
		return m.conflictSteps(m.firstBatch.deliveryStep(m, m.deliveredOffset))
	}
	return m.conflictSteps()
}

func (b *fetchedBatch) String() string {
	if b.isFinalRead {
		return fmt.Sprintf("final read by client %d from offset %d", b.client, b.requestedOffset)
	}
	return fmt.Sprintf("consume by client %d from offset %d", b.client, b.requestedOffset)
}

func (b *fetchedBatch) deliveryStep(value any, offset int64) checker.Step {
	return b.Step(b.Returned, "%s returned %s at offset %d", b, value, offset)
}

// missingMessageStep returns a step that describes batch b as lacking message m.
func (s *streamLog) missingMessageStep(b *fetchedBatch, m *publishedMessage) checker.Step {
	if b.end == b.start {
		return b.Step(b.Returned, "%s returned nothing", b)
	}
	return b.Step(b.Returned, "%s returned offsets up to %d, without %s", b, s.lastOffset(b), m)
}
