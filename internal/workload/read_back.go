package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/internal/clock"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// This file reads back the requests of an HTTP load after the faults; see [plan.HTTPVerify].

const (
	maxReadBackClients = 32
	// minReadBackTimeout is the minimum timeout of one read-back. Each timeout costs the application a new connection,
	// so a short one could keep it overloaded.
	minReadBackTimeout = 5 * time.Second
	// maxReadBackTime limits the read-backs of an application that keeps catching up. The waits for missing effects and
	// finalTimePerKey for each read-back are added to it.
	maxReadBackTime = 2 * time.Minute
	// The pause between two rounds of read-backs doubles from minRoundPause to maxRoundPause.
	minRoundPause = 100 * time.Millisecond
	maxRoundPause = time.Second
	// recountPause is how long the counts must stay the same after a load with errors.
	recountPause = 3 * time.Second
	maxRecounts  = 5
)

// A lookup is the search for one effect on one node.
type lookup struct {
	*effect
	askedNode string // see [payload.ReadBack.Node]
	isCopy    bool   // see [payload.ReadBack.Copy]

	state effectState
	count int64 // the highest so far
	reads int
	reply history.Reply // the latest
	// isSettled is set if another read would mislead. The latest reply then stands for it.
	isSettled bool
}

// isPresent reports whether a serving node has the effect.
func (e *effect) isPresent() bool {
	return slices.ContainsFunc(e.lookups, func(l *lookup) bool { return !l.isCopy && l.state == effectPresent })
}

// isAbsent reports whether all serving nodes lack the effect.
func (e *effect) isAbsent() bool {
	return !slices.ContainsFunc(e.lookups, func(l *lookup) bool { return !l.isCopy && l.state != effectAbsent })
}

// isPending reports whether another read could change the result.
func (l *lookup) isPending() bool {
	switch {
	case l.state == effectPresent || l.isOverdue || l.isSettled:
		return false
	case l.isPresent():
		return l.query.Replicated || (l.state == effectUnread && l.verify.Count != "")
	}
	return l.state == effectUnread || l.status != 0
}

// selectLookups returns the lookups of the effects for which keep returns true.
func selectLookups(effects []*effect, keep func(*lookup) bool) (selected []*lookup) {
	for _, e := range effects {
		for _, l := range e.lookups {
			if keep(l) {
				selected = append(selected, l)
			}
		}
	}
	return selected
}

// An effectReader reads the effects of a load back, in rounds.
type effectReader struct {
	*pool
	effects     []*effect
	began       time.Time
	idleTimeout time.Duration // a node's turn in a round ends if no read-back succeeds for this long
	recovery    time.Duration // see [effect.timeout]
	notify      func(LoadUpdate)
	// overloaded holds the nodes on which all read-backs of a round have failed. Later rounds use one client for them.
	overloaded map[string]bool
}

// readBackRequests reads the effects of an HTTP load's requests and records the read-backs in the history's phase
// "final". It repeats those that find nothing or fail, in rounds, until none has made progress for its timeout.
//
// recovery is the time that the application gets to recover. It is 0 if the nodes have not recovered. There is then
// only one round, and no missing effect is recorded as lost.
func (p *pool) readBackRequests(
	ctx context.Context, idleTimeout, recovery time.Duration, notify func(LoadUpdate),
) (FinalReadResult, error) {
	effects, err := p.collectEffects()
	if err != nil {
		return FinalReadResult{}, fmt.Errorf("list the requests: %w", err)
	}
	r := &effectReader{
		pool: p, effects: effects, began: time.Now(), idleTimeout: idleTimeout, recovery: recovery, notify: notify,
		overloaded: map[string]bool{},
	}

	p.preflight.findCopies(ctx)
	for _, e := range effects {
		p.preflight.assignLookups(e)
	}

	limit := readBackTimeLimit(p.spec.Load, recovery, len(effects))
	waiting, stopWaiting := context.WithTimeout(ctx, limit)
	defer stopWaiting()
	confirming, stopConfirming := context.WithTimeout(ctx, 2*limit) // the supervisor waits a little longer
	defer stopConfirming()

	if err = r.awaitEffects(waiting); err == nil {
		err = r.confirmLosses(confirming)
	}
	return r.result(), err
}

// readBackTimeLimit returns the time limit of n read-backs of a load.
func readBackTimeLimit(l plan.Load, recovery time.Duration, n int) time.Duration {
	longest := max(recovery, RedeliveryTime)
	for _, r := range l.HTTP.Requests {
		for _, v := range r.Verify {
			longest = max(longest, v.Within)
		}
	}
	return maxReadBackTime + 2*longest + time.Duration(n)*finalTimePerKey
}

// awaitEffects reads the effects until each is present or overdue.
func (r *effectReader) awaitEffects(ctx context.Context) error {
	_, err := r.readRound(ctx, selectLookups(r.effects, (*lookup).isPending))
	r.notify = nil

	lastProgress := time.Now()
	isCatchingUp := false
	for pause := minRoundPause; r.recovery > 0 && err == nil; pause = min(2*pause, maxRoundPause) {
		pending := selectLookups(r.effects, (*lookup).isPending)
		if len(pending) == 0 || sleepUntil(ctx, time.Now().Add(pause)) != nil {
			break
		}

		var progressed bool
		quietFor := time.Since(lastProgress)
		progressed, err = r.readRound(ctx, pending)
		if progressed {
			lastProgress = time.Now()
			isCatchingUp = true
			continue
		}
		for _, l := range pending {
			l.isOverdue = quietFor >= l.timeout(r.recovery)
		}
	}

	if err != nil || r.recovery == 0 {
		return err
	}
	return r.recount(ctx, isCatchingUp)
}

// recount reads the effects again until no count has risen, if the application may still be working. A backlog may hold
// duplicates, and the application may keep retrying a request on which the client has given up.
func (r *effectReader) recount(ctx context.Context, hadBacklog bool) (err error) {
	var pause time.Duration
	for _, e := range r.effects {
		if e.hadError && e.verify.Count != "" {
			pause = max(pause, min(recountPause, e.timeout(r.recovery)))
		}
	}

	mayChange := selectLookups(r.effects, func(l *lookup) bool {
		return l.state != effectUnread && (l.verify.Count != "" || l.status == 0)
	})
	isWorking := hadBacklog || pause > 0
	for round := 0; isWorking && err == nil && round < maxRecounts; round++ {
		clock.Sleep(ctx, pause)
		isWorking, err = r.readRound(ctx, mayChange)
	}
	return err
}

// readRound performs the lookups, one node after another. It reports whether any has shown more than before.
func (r *effectReader) readRound(ctx context.Context, lookups []*lookup) (progressed bool, err error) {
	byNode := map[string][]*lookup{}
	for _, l := range lookups {
		node := l.verify.Server() + " " + l.askedNode
		byNode[node] = append(byNode[node], l)
	}

	before := totalProgress(lookups)
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		some := byNode[node]
		// A lookup that hangs must not keep the others from being read in the next round.
		slices.SortStableFunc(some, func(a, b *lookup) int { return cmp.Compare(a.reads, b.reads) })

		to := r.spec.ReadBackCluster(some[0].verify.Server())
		to.Routing = cmp.Or(some[0].askedNode, to.Routing)
		pass := keyPass{
			phase: history.Final, keys: len(some), clients: min(r.spec.Load.Clients, maxReadBackClients),
			idleTimeout: r.idleTimeout, notify: r.notify, to: &to,
		}
		if r.overloaded[node] {
			pass.clients = 1
		}

		missed, err := pass.run(ctx, r.pool, r.dialer, func(ctx context.Context, c *passClient, n int) bool {
			return r.read(ctx, c, some[n])
		})
		if err != nil {
			return false, err
		}
		r.overloaded[node] = r.overloaded[node] || len(missed) == len(some)
	}
	return totalProgress(lookups) > before, nil
}

func totalProgress(lookups []*lookup) (sum int64) {
	for _, l := range lookups {
		sum += int64(l.state) + l.count
	}
	return sum
}

// read performs a lookup once, and reports whether the response showed the presence or the absence of the effect. The
// history gets the first and the last read-back, and each one that shows something new.
func (r *effectReader) read(ctx context.Context, c *passClient, l *lookup) bool {
	l.query.Node, l.query.Copy = l.askedNode, l.isCopy // The lookups of one effect never run at the same time.
	req := l.request(r.spec.Load)
	op := history.Op{
		ID: r.maxOpID.Add(1), Client: c.clientNumber, Key: l.key, Kind: l.kind, Value: new(valueOf(l.query.Of)),
		Phase: history.Final, Data: history.Payload(l.kind, req.Data, ""), Call: int64(r.clock.Now()),
	}

	if name := l.missingField(); name != "" {
		l.giveUp(errors.New("the request's reply has no field " + name))
	}
	if !l.isSettled {
		l.reply = c.doWithTimeout(ctx, max(minReadBackTimeout, r.spec.Load.Timeout), req)
	}
	op.Due = op.Call
	op.Return = int64(r.clock.Now())
	r.applyReply(&op, req, &l.reply, new(string))

	state := stateOf(l.reply)
	seen, _ := decodeEffect(l.reply)
	isFirstOrLast := l.reads == 0 || l.query.Waited > 0
	if isFirstOrLast || state > l.state || seen.Count > l.count {
		c.record(&op)
	}
	l.reads++
	l.count = max(l.count, seen.Count)
	l.state = max(l.state, state)
	return state != effectUnread
}

// giveUp makes the lookup fail from now on, for the given reason.
func (l *lookup) giveUp(why error) {
	l.reply = history.Reply{Outcome: history.Fail, Node: l.askedNode, Err: why}
	l.isSettled = true
}

func (r *effectReader) result() FinalReadResult {
	result := FinalReadResult{Elapsed: time.Since(r.began)}
	for _, e := range r.effects {
		if e.query.Control {
			continue
		}
		result.Keys++
		if !e.isPresent() && !e.isAbsent() {
			result.Unread++
		}
	}
	return result
}
