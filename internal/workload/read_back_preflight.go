package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// This file tests the read-backs of an HTTP load before the load starts. Without that test, a wrong path would look
// like the loss of every request, and a path that always exists like the loss of none.

const (
	// firstTestWriteID is the ID of the first test write, and controlID the ID of a request that is never sent. They
	// differ from the IDs of the load, the calibration and the probes, and fit a 32-bit column.
	firstTestWriteID = 2_100_000_000
	controlID        = 2_099_999_999
	// A new test write is sent every testWriteInterval until one is found, because the application may drop some.
	testWriteInterval = 500 * time.Millisecond
	maxTestWrites     = 5
	// maxExistingIDs limits how many of a request's IDs may be in use before the load starts.
	maxExistingIDs = 10_000
)

// A SendFunc sends a request once to a server; see [plan.HTTPVerify.Server]. The server "" is that of the load.
type SendFunc func(ctx context.Context, server string, req history.Request) history.Reply

// TestReadBacks sends a test write for each request of the load that has read-backs. It returns an error unless each
// read-back finds the test write within timeout, and does not find a request that was never sent.
func TestReadBacks(ctx context.Context, l plan.Load, timeout time.Duration, send SendFunc) error {
	t := readBackTest{load: l, send: send, nextID: firstTestWriteID}
	for _, name := range l.Kinds() {
		r := l.HTTP.Request(name)
		if r == nil || r.Verify == nil {
			continue
		}
		if err := t.run(ctx, r, timeout); err != nil {
			return cmp.Or(context.Cause(ctx), fmt.Errorf("request %s: %w", name, err))
		}
	}
	return nil
}

type readBackTest struct {
	load   plan.Load
	send   SendFunc
	nextID int64
}

func (t *readBackTest) run(ctx context.Context, r *plan.HTTPRequest, timeout time.Duration) error {
	for _, v := range r.Verify {
		timeout = max(timeout, v.Within)
	}
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var writes [][]*effect // the effects of each acknowledged test write
	var lastWrite time.Time
	var problem error
	found := make([]*effect, len(r.Verify))
	note := func(err error) {
		if err != nil && (problem == nil || limited.Err() == nil) {
			problem = err
		}
	}
	ok := retryUntilOK(limited, func() bool {
		if len(writes) < maxTestWrites && (writes == nil || time.Since(lastWrite) >= testWriteInterval) {
			lastWrite = time.Now()
			effects, err := t.write(limited, r)
			note(err)
			if err == nil {
				writes = append(writes, effects)
			}
		}
		for _, e := range slices.Concat(writes...) {
			if found[e.query.Verify] != nil {
				continue
			}
			err := t.find(limited, e)
			note(err)
			if err == nil {
				found[e.query.Verify] = e
			}
		}
		return !slices.Contains(found, nil)
	})
	switch {
	case writes == nil:
		return fmt.Errorf("no test write was acknowledged within %v: %w", timeout, problem)
	case !ok:
		return fmt.Errorf("no test write was found within %v, before any fault: %w; correct verify, "+
			"or set its within if the effect takes longer", timeout, problem)
	}
	for _, e := range found {
		seen, _ := decodeEffect(t.send(ctx, e.verify.Server(), e.control().request(t.load)))
		if seen.Count > 0 {
			return fmt.Errorf("it finds a request that was never sent (GET %s: %s), so it cannot show a loss; "+
				"correct its path, or add a field and a value that only this request's effect has",
				seen.Path, seen.Seen)
		}
	}
	return nil
}

// write sends a test write with a new ID and returns its effects. The key changes too, because the application may
// refuse some keys.
func (t *readBackTest) write(ctx context.Context, r *plan.HTTPRequest) ([]*effect, error) {
	id := t.nextID
	t.nextID++
	key := keyName(int(id-firstTestWriteID) % max(t.load.Keys, 1))
	req := effectsOf(r, id, key, payload.HTTPReply{})[0].request(t.load)
	req.Data = ""
	rep := t.send(ctx, "", req)
	reply, ok := payload.Acknowledgement(&history.Op{Outcome: rep.Outcome, Data: history.Payload("", "", rep.Data)})
	if !ok {
		return nil, cmp.Or(rep.Err, fmt.Errorf("HTTP %d acknowledges no write", reply.Status))
	}
	return effectsOf(r, id, key, reply), nil
}

// find reads an effect back once. It returns an error unless the effect is present.
func (t *readBackTest) find(ctx context.Context, e *effect) error {
	if name := e.missingField(); name != "" {
		return errors.New("the request's reply has no JSON field " + name)
	}
	rep := t.send(ctx, e.verify.Server(), e.request(t.load))
	switch seen, ok := decodeEffect(rep); {
	case !ok:
		return cmp.Or(rep.Err, errors.New("no reason given"))
	case seen.Count == 0:
		return fmt.Errorf("GET %s: %s", seen.Path, seen.Seen)
	}
	return nil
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

// testReadBacks is [TestReadBacks] with the clients of the load. It also records which of the load's IDs are in use.
func (p *pool) testReadBacks(ctx context.Context, timeout time.Duration) (out FirstWrite, err error) {
	// Use a client of the load for its own server, which may not accept another connection.
	clients := map[string]Client{"": p.clients[0]}
	for server := range p.spec.ReadBackRoutes {
		c, err := p.dialer.Dial(ctx, p.spec.ReadBackCluster(server))
		if err != nil {
			return out, fmt.Errorf("create client: %w", err)
		}
		defer c.Close()
		clients[server] = c
	}
	send := func(ctx context.Context, server string, req history.Request) history.Reply {
		ctx, cancel := context.WithTimeout(ctx, max(minFinalTimeout, p.spec.Load.Timeout))
		defer cancel()
		return clients[server].Do(ctx, req)
	}
	err = TestReadBacks(ctx, p.spec.Load, timeout, send)
	if err == nil {
		err = p.recordExistingEffects(ctx, send)
	}
	if err != nil {
		out.ReadBackError = err.Error()
	}
	return out, cmp.Or(context.Cause(ctx), p.rec.Flush())
}

// recordExistingEffects reads back the load's first requests before they are sent, until one of them is absent. An
// application's initial data may use the same IDs, and would hide a loss or look like a duplicate. The read-backs that
// find something are recorded in the history's phase "preload", with times from a counter.
func (p *pool) recordExistingEffects(ctx context.Context, send SendFunc) error {
	load := p.spec.Load
	load.Closed = true
	load.Entries = nil
	stream := NewStream(load, p.spec.Seed)
	log := p.rec.Log()
	client := p.newClientNumber()
	tick := -int64(time.Second)
	isPastExisting := map[*plan.HTTPVerify]bool{}
	for existing, n := 0, 0; n < firstWriteSearchRows+existing; n++ {
		row := stream.Next()
		for _, e := range effectsOf(load.HTTP.Request(row.Kind), row.Op, row.Key, payload.HTTPReply{}) {
			if isPastExisting[e.verify] || e.missingField() != "" {
				continue
			}
			req := e.request(load)
			rep := send(ctx, e.verify.Server(), req)
			if !p.isIDInUse(ctx, send, e, rep) {
				isPastExisting[e.verify] = true
				continue
			}
			existing++
			if existing > maxExistingIDs {
				return fmt.Errorf("request %s: it finds more than %d of the load's ids before the load; "+
					"put a prefix before {id} in the request and in verify", row.Kind, maxExistingIDs)
			}
			tick += 2
			op := history.Op{
				ID: history.PreloadIDBase + int64(existing), Client: client, Key: e.key, Kind: e.kind,
				Value: new(valueOf(row.Op)), Phase: history.Preload, Due: tick, Call: tick, Return: tick + 1,
			}
			p.applyReply(&op, req, &rep, new(string))
			log.Add(&op)
		}
	}
	return nil
}

// isIDInUse reports whether the reply to a read-back before the load shows a record with the request's ID. A response
// with another value shows such a record unless an unused ID gets that kind of response too.
func (p *pool) isIDInUse(ctx context.Context, send SendFunc, e *effect, rep history.Reply) bool {
	seen, _ := decodeEffect(rep)
	if !seen.Differs {
		return seen.Count > 0
	}
	unused, _ := decodeEffect(send(ctx, e.verify.Server(), e.control().request(p.spec.Load)))
	return !unused.Differs
}
