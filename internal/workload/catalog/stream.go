package catalog

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// Stream is the name of the workload of producers and consumers. Each key is a stream.
const Stream = "stream"

// FetchOf decodes the payload of a consume request that this package built.
func FetchOf(req history.Request) Fetch {
	number := func(name string) int64 { return payload.Raw(req.Data).Field(name).Number(0) }
	return Fetch{From: number("from"), Max: int(number("max")), WaitMS: number("wait_ms")}
}

var streamWorkload = Workload{
	Name:       Stream,
	Ops:        []string{string(Publish)},
	Background: []string{string(Consume), string(Delivery)},
	Keys:       2,
	Rate:       200,
	Settings: []Setting{{
		Name: "consumers", Type: Count, Default: "4", Max: 256,
		Doc: "the number of clients that each read one stream from its beginning. They are spread evenly over " +
			"the streams",
	}},
	BuildRequest:   publishRequest,
	FirstWrite:     func(_ plan.Load, id int64) history.Request { return publishRequest(id, Publish, FirstKey) },
	ReadFirstWrite: consumeFromPublished,
	TryOperations:  publishAndConsume,
	Actors:         newStreamActors,
}

func publishRequest(id int64, _ history.Kind, key string) history.Request {
	return history.Request{Kind: Publish, Key: key, Value: "v" + strconv.FormatInt(id, 10)}
}

// consumeFromPublished returns a consume request that starts at the offset of a message that was just published.
func consumeFromPublished(publish history.Request, reply history.Reply) history.Request {
	offset := payload.Raw(reply.Data).Field("offset").Number(0)
	fetch := Fetch{From: offset, Max: maxBatchMessages, WaitMS: maxFetchWait.Milliseconds()}
	return history.Request{Kind: Consume, Key: publish.Key, Data: Encode(fetch)}
}

// Limits and timing of a stream consumer.
const (
	maxBatchMessages = 500
	maxBatchBytes    = 1 << 20
	// fetchInterval is the minimum time between two fetches, unless the first fetch returned a full batch.
	fetchInterval     = 10 * time.Millisecond
	maxFetchWait      = 100 * time.Millisecond // upper limit of [Fetch.WaitMS]
	maxMarkerAttempts = 20
	markerRetryPause  = 250 * time.Millisecond
	markerTimeout     = 6 * time.Second // how long a consumer retries publishing an [endMarker]
	// shortStallTimeout is how long a consumer waits for progress if no end marker was published, or after an earlier
	// stall. Waiting for the full [payload.StallTimeout] would prove nothing in those cases.
	shortStallTimeout = 4 * time.Second
)

// A streamConsumer reads one stream during the load, and afterwards continues up to an [endMarker]. It then reads that
// stream again from the start. It also reads its share of the streams that have no consumer of their own.
type streamConsumer struct {
	Session
	load      plan.Load
	batchSize int
	stalled   bool
}

// An endMarker is a message that is published after the load to mark the end of a stream. A consumer that receives it
// has read from a replica that is up to date.
type endMarker struct {
	// key is the number of the stream's key.
	key    int
	value  string // the message's value; "" if the store did not acknowledge the message
	offset int64  // MaxInt64 if unknown
}

func newStreamActors(l plan.Load, _ uint64) (actors []Actor) {
	followers := Settings(l.Settings).Count("consumers")
	count := max(followers, 1)
	for i := range count {
		actors = append(actors, func(ctx context.Context, s Session) {
			c := &streamConsumer{
				Session: s, load: l,
				batchSize: min(max(maxBatchBytes/max(l.ValueSize, 1), 1), maxBatchMessages),
			}
			var from int64
			for c.Stage() != Draining && ctx.Err() == nil {
				if followers > 0 {
					c.fetch(ctx, i%l.Keys, &from, history.Background, l.Timeout)
				} else {
					c.Sleep(ctx, maxFetchWait)
				}
			}
			// Publish all markers before reading any, so that the waits for lagging streams overlap.
			var markers []endMarker
			until := c.Now() + markerTimeout
			for read := i; read < max(l.Keys, count); read += count {
				markers = append(markers, c.publishMarker(ctx, read, until))
			}
			if followers > 0 {
				c.readToMarker(ctx, markers[0], from, history.Background)
			}
			for _, m := range markers {
				c.readToMarker(ctx, m, 0, history.Final)
			}
		})
	}
	return actors
}

func (c *streamConsumer) finalTimeout() time.Duration { return max(c.load.Timeout, 2*time.Second) }

// publishMarker publishes the end marker for one final read of a stream. readIndex numbers the final reads of all
// consumers, and selects the stream. publishMarker stops retrying at the time until.
func (c *streamConsumer) publishMarker(ctx context.Context, readIndex int, until time.Duration) endMarker {
	key := readIndex % c.load.Keys
	for try := 0; try < maxMarkerAttempts && ctx.Err() == nil; try++ {
		req := publishRequest(history.PreloadIDBase+int64(readIndex*maxMarkerAttempts+try), Publish,
			"k"+strconv.Itoa(key))
		if op, rep := c.do(ctx, req, history.Final, c.finalTimeout()); op.Outcome == history.OK {
			return endMarker{key, req.Value, payload.Raw(rep.Data).Field("offset").Number(math.MaxInt64)}
		}
		if c.Now() >= until {
			break
		}
		c.Sleep(ctx, markerRetryPause)
	}
	return endMarker{key: key, offset: math.MaxInt64}
}

// readToMarker reads a stream, starting at the offset from. It returns when it has received or passed the end marker,
// or makes no more progress. The start may already be past the marker if the stream has lost its last messages and
// reused their offsets.
func (c *streamConsumer) readToMarker(ctx context.Context, end endMarker, from int64, phase string) {
	stallTimeout := payload.StallTimeout
	if c.stalled || end.value == "" {
		stallTimeout = shortStallTimeout
	}
	isEnd := func(m payload.Raw) bool { return end.value != "" && m.Field("value").Text() == end.value }
	for lastProgress := time.Duration(0); ctx.Err() == nil; {
		before := from
		op, messages := c.fetch(ctx, end.key, &from, phase, c.finalTimeout())
		switch {
		case from > end.offset || slices.ContainsFunc(messages, isEnd):
			return
		case from > before || lastProgress == 0:
			lastProgress = time.Duration(op.Return)
		case time.Duration(op.Call) >= lastProgress+stallTimeout:
			c.stalled = c.stalled || end.value != ""
			return
		}
	}
}

// fetch reads the next batch and advances *from past it. It then pauses unless the batch was full.
func (c *streamConsumer) fetch(
	ctx context.Context, key int, from *int64, phase string, timeout time.Duration,
) (op history.Op, messages []payload.Raw) {
	fetch := Fetch{From: *from, Max: c.batchSize, WaitMS: max(min(maxFetchWait, timeout/4).Milliseconds(), 1)}
	req := history.Request{Kind: Consume, Key: "k" + strconv.Itoa(key), Data: Encode(fetch)}
	op, rep := c.do(ctx, req, phase, timeout)
	if op.Outcome == history.OK {
		for m := range payload.Raw(rep.Data).Field("messages").Items() {
			messages, *from = append(messages, m), max(*from, m.Field("offset").Number(-1)+1)
		}
	}
	if len(messages) < c.batchSize || *from == fetch.From {
		c.Sleep(ctx, time.Duration(op.Call)+fetchInterval-c.Now())
	}
	return op, messages
}

func (c *streamConsumer) do(
	ctx context.Context, req history.Request, phase string, timeout time.Duration,
) (history.Op, history.Reply) {
	op, rep := c.Send(ctx, req, timeout)
	op.Phase = phase
	c.Record(&op)
	return op, rep
}
