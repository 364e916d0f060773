package catalog

import (
	"context"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/payload"
	"brownout/internal/plan"
)

// Stream is the name of the workload of producers and consumers. Each key is a stream.
const Stream = "stream"

// FetchOf returns the payload of a consume that this package made.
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
		Name: "consumers", Form: Count, Default: "4", Most: 256,
		Doc: "clients that each follow one stream from its start; they take the keys in turn",
	}},
	Stream: publishRequest,
	Actors: consumers,
}

func publishRequest(id int64, _ history.Kind, key string) history.Request {
	return history.Request{Kind: Publish, Key: key, Value: "v" + strconv.FormatInt(id, 10)}
}

// Limits of a consumer.
const (
	batchMessages = 500
	batchBytes    = 1 << 20
	fetchEvery    = 10 * time.Millisecond  // unless the last batch was full
	fetchWait     = 100 * time.Millisecond // at most; see [Fetch.WaitMS]
	markerTries   = 3
)

// A consumer follows one stream during the load. Then it reads that stream from its start, and its share of those
// that no consumer follows.
type consumer struct {
	Session
	load  plan.Load
	batch int
}

func consumers(l plan.Load, _ uint64) (actors []Actor) {
	followers := Settings(l.Settings).Count("consumers")
	count := max(followers, 1)
	for i := range count {
		actors = append(actors, func(ctx context.Context, s Session) {
			c := consumer{s, l, min(max(batchBytes/max(l.ValueSize, 1), 1), batchMessages)}
			for from := int64(0); c.Stage() != Draining && ctx.Err() == nil; {
				if followers > 0 {
					c.fetch(ctx, i%l.Keys, &from, history.Background, l.Timeout)
				} else {
					c.Sleep(ctx, fetchWait)
				}
			}
			for read := i; read < max(l.Keys, count) && ctx.Err() == nil; read += count {
				c.readAll(ctx, read)
			}
		})
	}
	return actors
}

// readAll is the final read with a number. It publishes a marker and reads until the marker arrives, which proves that
// the replica that it reads from is up to date.
func (c consumer) readAll(ctx context.Context, read int) {
	key, timeout, marker := read%c.load.Keys, max(c.load.Timeout, 2*time.Second), ""
	for try := 0; marker == "" && try < markerTries; try++ {
		req := publishRequest(history.Preloaded+int64(read*markerTries+try), Publish, "k"+strconv.Itoa(key))
		if op, _ := c.do(ctx, req, history.Final, timeout); op.Outcome == history.OK {
			marker = req.Value
		}
	}
	for from, emptySince := int64(0), c.Now(); ctx.Err() == nil; {
		op, messages := c.fetch(ctx, key, &from, history.Final, timeout)
		for _, m := range messages {
			if m.Field("value").Text() == marker {
				return
			}
		}
		if op.Outcome != history.OK || len(messages) > 0 {
			emptySince = c.Now()
		} else if time.Duration(op.Call)-emptySince > payload.EndAfter+time.Second {
			return
		}
	}
}

// fetch reads the next batch, advances from past it and pauses unless the batch was full.
func (c consumer) fetch(
	ctx context.Context, key int, from *int64, phase string, timeout time.Duration,
) (op history.Op, messages []payload.Raw) {
	fetch := Fetch{From: *from, Max: c.batch, WaitMS: max(min(fetchWait, timeout/4).Milliseconds(), 1)}
	req := history.Request{Kind: Consume, Key: "k" + strconv.Itoa(key), Data: Encode(fetch)}
	op, rep := c.do(ctx, req, phase, timeout)
	if op.Outcome == history.OK {
		for m := range payload.Raw(rep.Data).Field("messages").Items() {
			messages, *from = append(messages, m), max(*from, m.Field("offset").Number(-1)+1)
		}
	}
	if len(messages) < c.batch || *from == fetch.From {
		c.Sleep(ctx, time.Duration(op.Call)+fetchEvery-c.Now())
	}
	return op, messages
}

func (c consumer) do(
	ctx context.Context, req history.Request, phase string, timeout time.Duration,
) (history.Op, history.Reply) {
	op, rep := c.Send(ctx, req, timeout)
	op.Phase = phase
	c.Record(&op)
	return op, rep
}
