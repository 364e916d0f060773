package workload

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// This file lists the effects of an HTTP load's requests that the read-backs look for; see [plan.HTTPVerify].

// RedeliveryTime exceeds the usual 30 s after which a queue or an outbox delivers a message again.
const RedeliveryTime = 40 * time.Second

// An effectState is what the latest read-back of an effect showed.
type effectState int

const (
	effectUnread effectState = iota // no response has shown whether the effect is present
	effectAbsent
	effectPresent
)

// An effect is one effect of a request that the read-backs look for.
type effect struct {
	kind     history.Kind
	key      string
	query    payload.ReadBack
	verify   *plan.HTTPVerify
	node     string // the node that acknowledged the request
	status   int    // the status of the acknowledgement; 0 if the request was not acknowledged
	hadError bool   // an attempt was not acknowledged

	lookups   []*lookup // one for each node that is asked
	isOverdue bool      // the time for the effect to appear is over
}

// A verifyID identifies an entry of a request's verify.
type verifyID struct {
	kind  history.Kind
	index int
}

func (e *effect) verifyID() verifyID { return verifyID{e.kind, e.query.Verify} }

// timeout returns how long the effect may stay missing while the application shows no progress. recovery is the time
// that the application gets to recover.
func (e *effect) timeout(recovery time.Duration) time.Duration {
	if e.status == 202 {
		recovery = max(recovery, RedeliveryTime)
	}
	return cmp.Or(e.verify.Within, recovery)
}

// request returns the request that reads the effect back.
func (e *effect) request(l plan.Load) history.Request {
	padding := history.Padding{Size: l.ValueSize, Compression: l.Compression}
	return history.Request{
		Kind: e.kind, Key: e.key, Value: padding.PadForKind(e.kind, valueOf(e.query.Of)), Data: payload.Encode(e.query),
	}
}

// valueOf returns the value of the HTTP load's operation with the given ID, without padding.
func valueOf(id int64) string { return fmt.Sprint("v", id) }

// missingField returns the first field that the read-back needs from the request's reply but does not have, or "".
func (e *effect) missingField() string {
	for _, name := range e.verify.ReplyFields() {
		if e.query.Fields[name] == "" {
			return name
		}
	}
	return ""
}

// effectsOf returns the effects of one attempt of a request. reply is zero if the attempt was not acknowledged.
func effectsOf(r *plan.HTTPRequest, id int64, key string, reply payload.HTTPReply) (all []*effect) {
	for i := range r.Verify {
		e := &effect{
			kind: history.Kind(r.Name), key: key, verify: &r.Verify[i], status: reply.Status,
			query: payload.ReadBack{Of: id, Verify: i, Fields: map[string]string{}},
		}
		for _, name := range e.verify.ReplyFields() {
			if value, ok := reply.Fields[name]; ok {
				e.query.Fields[name] = value
			}
		}
		all = append(all, e)
	}
	return all
}

// collectEffects returns the effects to read back: those of every request that may have reached the application, unless
// its read-back needs a reply that never came, and one control for each read-back.
func (p *pool) collectEffects() ([]*effect, error) {
	if err := p.rec.Flush(); err != nil {
		return nil, err
	}
	byID := map[int64][]*effect{}
	hadError := map[int64]bool{}
	controls := map[string][]*effect{}
	for op, err := range history.ReadOpenSpool(p.spec.SpoolPath) {
		if err != nil {
			return nil, err
		}
		r := p.spec.Load.HTTP.Request(string(op.Kind))
		if op.Phase != "" || op.Outcome == history.Fail || r == nil || r.Verify == nil {
			continue
		}

		id := op.ID % history.RetryIDStep
		reply, acknowledged := payload.Acknowledgement(&op)
		if !acknowledged {
			needsReply := func(e *effect) bool { return e.missingField() != "" }
			hadError[id] = true
			byID[id] = slices.DeleteFunc(effectsOf(r, id, op.Key, payload.HTTPReply{}), needsReply)
			continue
		}

		byID[id] = effectsOf(r, id, op.Key, reply)
		for _, e := range byID[id] {
			e.node = op.Node
			if len(controls[r.Name]) == e.query.Verify && e.missingField() == "" {
				controls[r.Name] = append(controls[r.Name], e.control())
			}
		}
	}

	var all []*effect
	for _, name := range slices.Sorted(maps.Keys(controls)) {
		all = append(all, controls[name]...)
	}
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		for _, e := range byID[id] {
			e.hadError = hadError[id]
			all = append(all, e)
		}
	}
	return all, nil
}

// control returns the same effect of a request that is never sent.
func (e *effect) control() *effect {
	c := &effect{kind: e.kind, key: e.key, verify: e.verify}
	c.query = payload.ReadBack{Of: controlID, Verify: e.query.Verify, Fields: map[string]string{}, Control: true}
	for name, value := range e.query.Fields {
		c.query.Fields[name] = unusedID(value)
	}
	return c
}

// unusedID returns an id that has the form of the given one, and that the application has almost certainly not
// assigned. It changes decimal digits and the letters of hexadecimal digits among themselves.
func unusedID(id string) string {
	const digits = "0123456789"
	if strings.Trim(id, digits) == "" && len(id) < len(fmt.Sprint(controlID)) {
		return fmt.Sprint(controlID)
	}
	changed := []rune(id)
	for i := max(len(changed)-8, 0); i < len(changed); i++ {
		for _, class := range []string{digits, "abcdef", "ABCDEF"} {
			if at := strings.IndexRune(class, changed[i]); at >= 0 {
				changed[i] = rune(class[(at+len(class)/2+1)%len(class)])
			}
		}
	}
	if len(changed) < 16 { // a short id, such as order-17, is probably a counter
		return string(changed) + "999999"
	}
	return string(changed)
}

// decodeEffect returns the effect in the reply to a read-back. ok is false if the read-back failed.
func decodeEffect(rep history.Reply) (seen payload.Effect, ok bool) {
	ok = rep.Outcome == history.OK && history.Payload("", "", rep.Data).Decode(nil, &seen) == nil
	return seen, ok
}

func stateOf(rep history.Reply) effectState {
	switch seen, ok := decodeEffect(rep); {
	case !ok:
		return effectUnread
	case seen.Count == 0:
		return effectAbsent
	}
	return effectPresent
}
