package catalog

import (
	"slices"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// firstProbeID is the first id of the test operations that are not recorded in the history. Their values differ from
// those of the load, which matters for a store that deduplicates. The id fits a 32-bit column.
const firstProbeID = 2_000_000_000

// FirstKey is the first key of the key space, which every load has.
const FirstKey = "k0"

// A SendFunc is a function that repeats a request until it succeeds with a reply whose value or payload contains want.
// After it has given up once, it sends nothing and returns the zero reply.
type SendFunc func(req history.Request, want string) history.Reply

// Probe returns the nth test request, which is not recorded in the history. Unlike [Workload.Stream], it sets the
// expected value of a compare-and-swap, so the request is ready to send.
func (w Workload) Probe(n int, kind history.Kind, key string) history.Request {
	req := w.Stream(firstProbeID+int64(n), kind, key)
	if kind == history.CAS {
		req.Expect = "v0" // no operation writes this value
	}
	return req
}

// ProbeKinds returns the operations that show whether a store serves a load: the load's first read and first write, if
// it has them, or all requests of an HTTP load.
func ProbeKinds(l plan.Load) (kinds []history.Kind) {
	for _, name := range l.Kinds() {
		kind := history.Kind(name)
		sameAccess := func(k history.Kind) bool { return k.IsRead() == kind.IsRead() }
		if !l.Source().Keyed || !slices.ContainsFunc(kinds, sameAccess) {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// Try sends each kind of operation that the load and its background clients use once, and reads back the written data.
// It shows whether a store supports the workload.
func (w Workload) Try(l plan.Load, send SendFunc) {
	var sent []history.Kind
	sendAndTrack := func(req history.Request, want string) history.Reply {
		sent = append(sent, req.Kind)
		return send(req, want)
	}
	if w.Exchange != nil {
		w.Exchange(l, sendAndTrack)
	}
	for _, name := range l.Kinds() {
		if kind := history.Kind(name); !slices.Contains(sent, kind) {
			sendAndTrack(w.Probe(len(sent), kind, FirstKey), "")
		}
	}
}

func writeAndGet(l plan.Load, send SendFunc) {
	for _, kind := range []history.Kind{history.Put, history.Append} {
		if slices.Contains(l.Kinds(), string(kind)) {
			write := keyValueRequest(firstProbeID, kind, FirstKey)
			send(write, "")
			send(history.Request{Kind: history.Get, Key: FirstKey}, write.Value)
			return
		}
	}
}

func putAndWatch(_ plan.Load, send SendFunc) {
	current := decodeAnswer(send(history.Request{Kind: Revision}, "")).Revision
	from := Query{From: current + 1, Watcher: string(payload.RoleLive)}
	send(history.Request{Kind: Watch, Key: watchPrefix, Data: from.Data()}, "")
	put := watchRequest(firstProbeID, history.Put, FirstKey)
	send(put, "")
	send(history.Request{Kind: Poll, Key: watchPrefix, Data: Query{WaitMS: pollWait.Milliseconds()}.Data()}, put.Value)
	send(history.Request{Kind: history.Get, Key: FirstKey}, put.Value)
}

func acquireAndRelease(l plan.Load, send SendFunc) {
	const holder = "h0-1"
	lease := Encode(LeaseRequest{Holder: holder, TTLMS: Settings(l.Settings).Duration("ttl").Milliseconds()})
	send(history.Request{Kind: Acquire, Key: FirstKey, Data: lease}, `"acquired":true`)
	// The lease may expire at any time, so any reply to the remaining requests is correct.
	send(inspectRequest(FirstKey), "")
	send(history.Request{Kind: Renew, Key: FirstKey, Data: lease}, "")
	send(history.Request{Kind: Release, Key: FirstKey, Data: lease}, "")
}

func publishAndConsume(_ plan.Load, send SendFunc) {
	publish := publishRequest(firstProbeID, Publish, FirstKey)
	send(consumeFromPublished(publish, send(publish, "")), publish.Value)
}
