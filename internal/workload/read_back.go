package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/plan"
)

// This file reads back the requests of an HTTP load after the faults; see [plan.HTTPVerify].

const (
	maxReadBackClients = 32
	// minReadBackTimeout is the minimum timeout of one read-back. Each timeout costs the application a new connection,
	// so a short one could keep it overloaded.
	minReadBackTimeout = 5 * time.Second
	// minAcceptedTimeout is the minimum time for the effect of a request with the status 202 to appear. It exceeds the
	// usual 30 s after which a queue delivers a message again.
	minAcceptedTimeout = 40 * time.Second
	// maxReadBackTime limits the read-backs of an application that keeps catching up. The waits for missing effects and
	// finalTimePerKey for each read-back are added to it.
	maxReadBackTime = 2 * time.Minute
	// The pause between two rounds of read-backs doubles from minRoundPause to maxRoundPause.
	minRoundPause = 100 * time.Millisecond
	maxRoundPause = time.Second
)

// An effectState is what the latest read-back of an effect showed.
type effectState int

const (
	effectUnread effectState = iota // no response has shown whether the effect is present
	effectAbsent
	effectPresent
)

// An effect is one effect of a request that the read-backs look for.
type effect struct {
	kind   history.Kind
	key    string
	query  payload.ReadBack
	verify *plan.HTTPVerify
	node   string // the node that acknowledged the request
	status int    // the status of the acknowledgement; 0 if the request was not acknowledged

	state    effectState
	reads    int  // the number of read-backs so far
	finished bool // no further read-back is needed
}

// timeout returns how long the effect may stay missing while the application shows no progress. recovery is the time
// that the application gets to recover.
func (e *effect) timeout(recovery time.Duration) time.Duration {
	if e.status == 202 {
		recovery = max(recovery, minAcceptedTimeout)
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

// collectEffects returns the effects to read back: those of every acknowledged request, those of the requests with an
// unknown outcome that can be counted, and one control for each read-back.
func (p *pool) collectEffects() ([]*effect, error) {
	if err := p.rec.Flush(); err != nil {
		return nil, err
	}
	byID := map[int64][]*effect{}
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
			isUseless := func(e *effect) bool { return e.verify.Count == "" || e.missingField() != "" }
			byID[id] = slices.DeleteFunc(effectsOf(r, id, op.Key, payload.HTTPReply{}), isUseless)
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
		all = append(all, byID[id]...)
	}
	return all, nil
}

// readBackRequests reads the effects of an HTTP load's requests and records the read-backs in the history's phase
// "final". It repeats those that find nothing or fail, in rounds, until none has made progress for its timeout.
//
// recovery is the time that the application gets to recover. It is 0 if the nodes have not recovered. There is then
// only one round, and no missing effect is recorded as lost.
func (p *pool) readBackRequests(
	ctx context.Context, d Dialer, idleTimeout, recovery time.Duration, notify func(LoadUpdate),
) (FinalReadResult, error) {
	began := time.Now()
	all, err := p.collectEffects()
	if err != nil {
		return FinalReadResult{}, fmt.Errorf("list the requests: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, readBackTimeLimit(p.spec.Load, recovery, len(all)))
	defer cancel()
	r := &readBackRound{pool: p, dialer: d, idleTimeout: idleTimeout, recovery: recovery, notify: notify}
	_, err = r.run(ctx, all)
	r.notify = nil
	lastProgress := time.Now()
	isCatchingUp := false
	for pause := minRoundPause; recovery > 0 && err == nil; pause = min(2*pause, maxRoundPause) {
		pending := slices.DeleteFunc(slices.Clone(all), func(e *effect) bool { return e.finished })
		if len(pending) == 0 || sleepUntil(ctx, time.Now().Add(pause)) != nil {
			break
		}
		r.quietFor = time.Since(lastProgress)
		var progressed bool
		progressed, err = r.run(ctx, pending)
		if progressed {
			lastProgress = time.Now()
			isCatchingUp = true
		}
	}
	if isCatchingUp && err == nil { // The backlog may have held duplicates of requests that were already read.
		r.quietFor = 0
		_, err = r.run(ctx, slices.DeleteFunc(slices.Clone(all), func(e *effect) bool { return e.verify.Count == "" }))
	}
	result := FinalReadResult{Elapsed: time.Since(began)}
	for _, e := range all {
		if !e.query.Control {
			result.Keys++
		}
		if !e.query.Control && e.state == effectUnread {
			result.Unread++
		}
	}
	return result, err
}

// readBackTimeLimit returns the time limit of n read-backs of a load.
func readBackTimeLimit(l plan.Load, recovery time.Duration, n int) time.Duration {
	longest := max(recovery, minAcceptedTimeout)
	for _, r := range l.HTTP.Requests {
		for _, v := range r.Verify {
			longest = max(longest, v.Within)
		}
	}
	return maxReadBackTime + 2*longest + time.Duration(n)*finalTimePerKey
}

// A readBackRound reads each of some effects once.
type readBackRound struct {
	*pool
	dialer      Dialer
	idleTimeout time.Duration // the round ends if no read-back succeeds for this long
	recovery    time.Duration // see [effect.timeout]
	quietFor    time.Duration // how long no round has made progress
	notify      func(LoadUpdate)
	// isOverloaded is set once all read-backs of a round have failed. Later rounds then use only one client.
	isOverloaded bool
}

// run reads the effects, one server after another. It reports whether any effect has come closer to being present.
func (r *readBackRound) run(ctx context.Context, effects []*effect) (progressed bool, err error) {
	byServer := map[string][]*effect{}
	for _, e := range effects {
		byServer[e.verify.Server()] = append(byServer[e.verify.Server()], e)
	}
	for _, server := range slices.Sorted(maps.Keys(byServer)) {
		some := byServer[server]
		// An effect whose read-back hangs must not keep the others from being read in the next round.
		slices.SortStableFunc(some, func(a, b *effect) int { return cmp.Compare(a.reads, b.reads) })
		before := sumOfStates(some)
		to := r.spec.ReadBackCluster(server)
		pass := keyPass{
			phase: history.Final, keys: len(some), clients: min(r.spec.Load.Clients, maxReadBackClients),
			idleTimeout: r.idleTimeout, notify: r.notify, to: &to,
		}
		if r.isOverloaded {
			pass.clients = 1
		}
		missed, err := pass.run(ctx, r.pool, r.dialer, func(ctx context.Context, c *passClient, n int) bool {
			return r.read(ctx, c, to, some[n])
		})
		if err != nil {
			return false, err
		}
		r.isOverloaded = r.isOverloaded || len(missed) == len(some)
		for _, n := range missed {
			some[n].finished = some[n].finished || r.quietFor >= some[n].timeout(r.recovery)
		}
		progressed = progressed || sumOfStates(some) > before
	}
	return progressed, nil
}

func sumOfStates(effects []*effect) (sum effectState) {
	for _, e := range effects {
		sum += e.state
	}
	return sum
}

// read reads one effect back, and reports whether the response showed its presence or absence. The history gets the
// first and the last read-back of the effect, and each one that shows something new.
func (r *readBackRound) read(ctx context.Context, c *passClient, to Cluster, e *effect) bool {
	isLast := r.quietFor > 0 && r.quietFor >= e.timeout(r.recovery)
	e.query.Waited = 0
	if isLast {
		e.query.Waited = int64(r.quietFor)
	}
	req := e.request(r.spec.Load)
	op := history.Op{
		ID: r.maxOpID.Add(1), Client: c.clientNumber, Key: e.key, Kind: e.kind, Value: new(valueOf(e.query.Of)),
		Phase: history.Final, Data: history.Payload(e.kind, req.Data, ""), Call: int64(r.clock.Now()),
	}
	var rep history.Reply
	if name := e.missingField(); name != "" {
		rep = history.Reply{Outcome: history.Fail, Err: errors.New("the request's reply has no field " + name)}
		isLast = true
	} else {
		rep = r.askNodes(ctx, c, nodesToAsk(to, e.node), req)
	}
	op.Due = op.Call
	op.Return = int64(r.clock.Now())
	r.applyReply(&op, req, &rep, new(string))
	state := stateOf(rep)
	if e.reads == 0 || isLast || state > e.state || state == effectPresent {
		c.record(&op)
	}
	e.reads++
	e.state = max(e.state, state)
	e.finished = e.finished || isLast || e.state == effectPresent || (e.state == effectAbsent && e.status == 0)
	return state != effectUnread
}

// askNodes sends a read-back to each node until one has the effect. The effect is absent only if all nodes lack it. The
// node "" stands for the client's own choice.
func (r *readBackRound) askNodes(
	ctx context.Context, c *passClient, nodes []string, req history.Request,
) history.Reply {
	var worst history.Reply
	for i, node := range nodes {
		if pinner, ok := c.Client.(Pinner); ok && node != "" {
			pinner.Pin(node)
		}
		rep := c.doWithTimeout(ctx, max(minReadBackTimeout, r.spec.Load.Timeout), req)
		if stateOf(rep) == effectPresent {
			return rep
		}
		if i == 0 || stateOf(rep) < stateOf(worst) {
			worst = rep
		}
	}
	return worst
}

// nodesToAsk returns the nodes that may hold the effect of a request, starting with the node that acknowledged it. If
// the load's requests go to any node, the nodes need not share their data.
func nodesToAsk(to Cluster, first string) (nodes []string) {
	if !slices.Contains([]string{plan.RouteAny, plan.RouteRoundRobin, "nearest"}, to.Routing) {
		return []string{""}
	}
	var members []Node
	if to.Nodes != nil {
		members = to.Nodes()
	}
	for _, e := range to.Endpoints {
		switch {
		case members != nil && !slices.ContainsFunc(members, func(n Node) bool { return n.Name == e.Node }):
		case e.Node == first:
			nodes = slices.Insert(nodes, 0, e.Node)
		default:
			nodes = append(nodes, e.Node)
		}
	}
	return nodes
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

// ReadBackCluster returns the [Cluster] for the read-backs from a server; see [plan.HTTPVerify.Server].
func (s Spec) ReadBackCluster(server string) Cluster {
	if route, ok := s.ReadBackRoutes[server]; ok {
		s.Endpoints = route.Endpoints
		s.Options = route.Options
		s.Access = route.Access
		s.Load.Endpoints = route.Routing
	}
	to := s.cluster(s.Load.Endpoints)
	to.OutsideLoad = true
	return to
}
