package catalog

import (
	"slices"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// firstProbeID is the first id of the test operations that are not recorded in the history. It is high so that their
// values differ from the load's values, which matters for a store that deduplicates. It still fits a 32-bit SQL column.
const firstProbeID = 2_000_000_000

// FirstKey is the first key of the key space, which every load has.
const FirstKey = "k0"

// A SendFunc sends a request, and repeats it until the reply is a success whose value or payload contains want. Once it
// has given up on one request, it sends no further requests and returns the zero reply.
type SendFunc func(req history.Request, want string) history.Reply

// Probe returns the nth test request, which is not recorded in the history. Unlike [Workload.BuildRequest], it sets the
// expected value of a compare-and-swap, so the request is ready to send.
func (w Workload) Probe(n int, kind history.Kind, key string) history.Request {
	req := w.BuildRequest(firstProbeID+int64(n), kind, key)
	if kind == history.CAS {
		req.Expect = "v0" // no operation writes this value
	}
	return req
}

// ProbeKinds returns the kinds of operation that test whether a store serves the load l. These are the first kind of
// read and the first kind of write in its mix. For an HTTP load, they are all of its requests.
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
	if w.TryOperations != nil {
		w.TryOperations(l, sendAndTrack)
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

// writeSwapAndRemove is like writeAndGet, but also sends compare-and-swaps that must succeed. A client that builds them
// from the requests that a scenario describes sends its conditional write only then.
func writeSwapAndRemove(l plan.Load, send SendFunc) {
	write := func(n int64, kind history.Kind, expect string) string {
		req := keyValueRequest(firstProbeID+n, kind, FirstKey)
		req.Expect = expect
		send(req, "")
		send(history.Request{Kind: history.Get, Key: FirstKey}, req.Value)
		return req.Value
	}
	usesCAS := slices.Contains(l.Kinds(), string(history.CAS))
	if written := write(0, history.Put, ""); usesCAS {
		write(1, history.CAS, written)
	}
	if slices.Contains(l.Kinds(), string(history.Delete)) {
		send(history.Request{Kind: history.Delete, Key: FirstKey}, "")
		if usesCAS && l.CreatesKeys {
			write(2, history.CAS, "")
		}
	}
}

func putAndWatch(_ plan.Load, send SendFunc) {
	current := decodeResponse(send(history.Request{Kind: Revision}, "")).Revision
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
