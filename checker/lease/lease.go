// Package lease checks the history of a lock service whose locks expire.
package lease

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"
	"time"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/internal/history"
	"brownout/internal/history/payload"
	"brownout/internal/quantity"
)

// The lease checks use only the times at which requests were sent and replies arrived. A store starts a TTL no earlier
// than the request was sent, and reads a lock no later than its reply arrived. So a slow host or load generator can
// only weaken the evidence against a store, and cannot cause a false alarm.

const (
	// expiryGraceNs is how long a store may take to notice and apply an expiry, in addition to the delay that the store
	// declares as slack_ms.
	expiryGrace = int64(time.Second)
	// stallThresholdNs is the time without any reply after which the store, the host or the load generator counts as
	// stalled.
	stallThreshold = expiryGrace / 2
)

// clockTolerance returns the tolerance for a TTL, in ns. It allows for the resolution and the drift of the store's
// clock.
func clockError(ttl int64) int64 { return ttl/100 + int64(2*time.Millisecond) }

// A leaseChecker is the [checker.Checker] for lease histories.
type leaseChecker struct {
	opt   Options
	locks map[string]*lockHistory0
	// maxTTL is the largest TTL of any acquire, in ns. maxSlack is the largest extra expiry delay (slack_ms) that the
	// store declared in the reply to an acquire, in ns.
	maxTTL, maxSlack int64
	malformed        string
	lastAcquireError string // the error of the last acquire that failed

	replyTimes  []int64   // the return times of the successful operations
	disturbed   timeSpans // periods in which the store may have delayed an expiry
	handovers   timeSpans // periods in which a deposed leader may have acknowledged a renewal
	clockFaults timeSpans // periods in which a clock of the store was wrong

	exclusive, expires, fenced, available guarantee

	hasTokens                                           bool
	granted, renewed, races, lateRenewals, lateReleases int
}

// A guarantee collects the violations and the evidence for one finding.
type guarantee struct {
	anomaly.Set
	evidence  int
	undecided string // describes an anomaly that a fault or an election may explain; "" if there is none
	code      string // the [checker.Finding] code that goes with undecidedReason
}

// markUnmonitored records an anomaly that is undecided because [Options.Monitored] is not set.
func (g *guarantee) markUnmonitored(anomaly string) {
	g.undecided = anomaly + ", which a fault or an election would explain"
	g.code = checker.NeedsMonitoring
}

// markUndecided records an anomaly that stays undecided even though the times of faults and elections are known.
func (g *guarantee) markUndecided(why string) {
	g.undecided = why
	g.code = ""
}

func (g *guarantee) finding(c anomaly.Check) checker.Finding {
	c.N = g.evidence
	c.Undecided = g.undecided
	f := g.Finding(c)
	if f.Verdict == checker.Unknown {
		f.Code = g.code
	}
	return f
}

// A lockHistory0 is the history of one lock.
type lockHistory0 struct {
	key       string
	byName    map[string]*lease
	leases    []*lease
	sightings []sighting
	attempts  []acquireAttempt // all acquire operations; Findings sorts them by call time
}

// A lease is the history of one holder name: its acquire, and the renewals and releases that followed.
type lease struct {
	name     string
	acquire  anomaly.Ref
	acquired bool
	refused  bool // set if the acquire certainly had no effect
	ttl      int64
	token    int64 // the fencing token, or -1 if there is none

	renewals        []anomaly.Ref // the successful renewals
	unknownRenewals int64         // the number of renewals with an unknown outcome
	lastRequestEnd  int64         // the time at which the last acquire or renewal returned
	firstDenial     *anomaly.Ref  // the first renewal that found the lease gone, or nil
	firstRelease    *anomaly.Ref  // the first release of any outcome, or nil
	ackedRelease    *anomaly.Ref  // the first release that succeeded, or nil
	deniedCalls     []int64       // the call time of each denied renewal

	// endObservation is the earliest observation that proves that the lease had lost the lock, or nil.
	endSighting         *sighting
	firstSeen, lastSeen *sighting
}

// A lockObservation is an operation that observed the state of a lock: an inspect, or a successful acquire.
type sighting struct {
	anomaly.Ref
	notBefore int64  // the lock had this state at some time between notBefore and the operation's return
	holder    *lease // the lease that held the lock, or nil if the lock was free
	isAcquire bool
}

func (*leaseChecker) Close() {}

// New returns an empty checker for lease histories.
func New(opt Options) checker.Checker {
	return &leaseChecker{opt: opt, locks: map[string]*lockHistory0{}}
}

func (k *lockHistory0) lease(name string) *lease {
	if k.byName == nil {
		k.byName = map[string]*lease{}
	}
	l := anomaly.Entry(k.byName, name)
	if l.name == "" {
		l.name, k.leases = strings.Clone(name), append(k.leases, l)
	}
	return l
}

func (c *leaseChecker) Add(op *history.Op) {
	if !op.Kind.In("lease") {
		c.reject(op, "is not a lease operation")
		return
	}
	k := anomaly.Entry(c.locks, op.Key)
	reply := payload.Raw(op.Data).Field("reply")
	ok := op.Outcome == history.OK
	if ok {
		c.replyTimes = append(c.replyTimes, op.Return)
	}
	isTrue := func(name string) bool {
		value := reply.Field(name)
		if ok && value != "true" && value != "false" && c.malformed == "" {
			c.malformed = anomaly.BadReply(op, fmt.Sprintf("%q, true or false", name))
		}
		return ok && value == "true"
	}
	if op.Kind == Inspect {
		c.addInspect(k, op, reply)
		return
	}
	l := k.lease(payload.HolderOf(payload.Raw(op.Data).Field("request")))
	if l.name == "" {
		c.reject(op, `needs "holder" in its request`)
	}
	switch op.Kind {
	case Acquire:
		if l.ttl > 0 && !l.refused {
			c.reject(op, "reuses the holder "+l.name+"; give each lease a name of its own")
		}
		l.acquire, l.acquired, l.lastRequestEnd = anomaly.RefOf(op), isTrue("acquired"), max(l.lastRequestEnd,
			op.Return)
		l.refused = !l.acquired && op.Outcome != history.Unknown
		l.ttl = int64(payload.GrantedTTL(payload.Raw(op.Data)))
		l.token = reply.Field("token").Number(-1)
		c.maxTTL = max(c.maxTTL, l.ttl)
		c.maxSlack = max(c.maxSlack, reply.Field("slack_ms").Number(0)*int64(time.Millisecond))
		if l.ttl <= 0 && l.acquired {
			c.reject(op, `needs a positive "ttl_ms" in its request or reply`)
		}
		k.attempts = append(k.attempts, acquireAttempt{Ref: l.acquire, lease: l, replied: ok, granted: l.acquired})
		if !ok {
			c.lastAcquireError = strings.Clone(op.Error)
		}
		if l.acquired {
			k.sightings = append(k.sightings, sighting{Ref: l.acquire, notBefore: op.Call, holder: l, isAcquire: true})
		}
	case Renew:
		l.lastRequestEnd = max(l.lastRequestEnd, op.Return)
		switch {
		case isTrue("held"):
			l.renewals = append(l.renewals, anomaly.RefOf(op))
		case ok:
			l.firstDenial = firstSent(l.firstDenial, op)
			l.deniedCalls = append(l.deniedCalls, op.Call)
		case op.Outcome == history.Unknown:
			l.unknownRenewals++
		}
	case Release:
		l.firstRelease = firstSent(l.firstRelease, op)
		if ok {
			l.ackedRelease = firstSent(l.ackedRelease, op)
		}
	}
}

// markMalformed marks the history as malformed because of op. Only the first such operation is reported.
func (c *leaseChecker) reject(op *history.Op, why string) {
	if c.malformed == "" {
		c.malformed = fmt.Sprintf("%s (op %d) %s", op.Kind, op.ID, why)
	}
}

// firstSent returns known or a reference to op, whichever was sent first. known may be nil.
func firstSent(known *anomaly.Ref, op *history.Op) *anomaly.Ref {
	if known != nil && known.Sent <= op.Call {
		return known
	}
	return new(anomaly.RefOf(op))
}

func (c *leaseChecker) addInspect(k *lockHistory0, op *history.Op, reply payload.Raw) {
	if op.Outcome != history.OK {
		c.disturbed = append(c.disturbed, timeSpan{op.Call, op.Return})
		return
	}
	if reply.Field("holder") == "" && c.malformed == "" {
		c.malformed = anomaly.BadReply(op, `"holder", a string or null`)
	}
	s := sighting{Ref: anomaly.RefOf(op), notBefore: op.Call}
	if name := payload.HolderOf(reply); name != "" {
		s.holder = k.lease(name)
	}
	k.sightings = append(k.sightings, s)
}

func (c *leaseChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	if c.malformed != "" {
		return []checker.Finding{anomaly.Malformed("lease", c.malformed)}, nil
	}
	c.findDisturbances()
	for _, key := range slices.Sorted(maps.Keys(c.locks)) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		k := c.locks[key]
		k.key = key
		k.sort()
		for _, l := range k.leases {
			l.endSighting = k.firstSightingWithout(l)
			c.checkEarlyEnd(k, l, l.endSighting)
			c.checkLateEnd(k, l, l.endSighting)
			c.checkRenewals(k, l)
			c.countEvidence(k, l)
		}
		c.checkTokens(k)
		c.checkRefusals(k)
	}
	return c.findings(), nil
}

func (k *lockHistory0) sort() {
	k.sortAttempts()
	slices.SortStableFunc(k.leases, func(a, b *lease) int { return cmp.Compare(a.acquire.Sent, b.acquire.Sent) })
	for i := range k.sightings {
		s := &k.sightings[i]
		if l := s.holder; s.isAcquire && s.Returned < s.Sent+l.ttl-clockError(l.ttl) &&
			(l.firstRelease == nil || l.firstRelease.Sent > s.Returned) {
			s.notBefore = s.Returned // the lease still has to hold the lock when the reply arrives
		}
	}
	slices.SortFunc(k.sightings, func(a, b sighting) int { return cmp.Compare(a.notBefore, b.notBefore) })
	for i := range k.sightings {
		s := &k.sightings[i]
		if l := s.holder; l != nil {
			if l.firstSeen == nil || s.Returned < l.firstSeen.Returned {
				l.firstSeen = s
			}
			if !s.isAcquire {
				l.lastSeen = s
			}
		}
	}
}

// firstObservationAfterEnd returns the earliest observation that proves that lease l had lost its lock, or nil.
func (k *lockHistory0) firstSightingWithout(l *lease) (gone *sighting) {
	if l.firstSeen == nil {
		return nil
	}
	next := sort.Search(len(k.sightings), func(i int) bool { return k.sightings[i].notBefore > l.firstSeen.Returned })
	for i := next; i < len(k.sightings); i++ {
		s := &k.sightings[i]
		if gone != nil && s.notBefore > gone.Returned {
			break
		}
		if s.holder != l && (gone == nil || s.Returned < gone.Returned) {
			gone = s
		}
	}
	return gone
}

// checkEarlyEnd checks that a lease did not end before the time until which the store had guaranteed it.
func (c *leaseChecker) checkEarlyEnd(k *lockHistory0, l *lease, gone *sighting) {
	if l.refused && l.firstSeen != nil {
		c.exclusive.Add("phantom holder", func() (string, []checker.Step) {
			return fmt.Sprintf("%s held %s although its acquire was refused", l.name, k.key),
				[]checker.Step{l.acquire.Step(l.acquire.Returned, "acquire of %s refused", l.name), l.firstSeen.step()}
		})
	}
	if !l.acquired {
		return
	}
	ended := int64(math.MaxInt64)
	if gone != nil {
		ended = gone.Returned
	}
	if l.firstDenial != nil && l.firstDenial.Returned < ended {
		gone = nil
		ended = l.firstDenial.Returned
	}
	// A renewal counts only if it was acknowledged before the previous acquire or renewal expired.
	basis := l.acquire
	last := l.acquire
	ttl := l.ttl - clockError(l.ttl)
	slices.SortFunc(l.renewals, func(a, b anomaly.Ref) int { return cmp.Compare(a.Sent, b.Sent) })
	for _, r := range l.renewals {
		if r.Returned >= last.Sent+ttl || (r.Returned > ended && ended < basis.Sent+ttl) {
			break
		}
		last = r
		if !c.handovers.overlaps(r.Sent, r.Returned) {
			basis = r
		}
	}
	if ended >= basis.Sent+ttl || (l.firstRelease != nil && l.firstRelease.Sent <= ended) ||
		c.clockFaults.overlaps(l.acquire.Sent, max(ended, basis.Returned)) {
		return
	}
	if c.mayHaveDeposedLeader() && ended >= l.acquire.Sent+ttl {
		c.exclusive.markUnmonitored(fmt.Sprintf("exclusion undecided: %s lost %s at %s in spite of a renewal", l.name,
			k.key, quantity.At(ended)))
		return
	}
	label := "lease ended early"
	steps := []checker.Step{l.grantStep()}
	if basis != l.acquire {
		steps = append(steps, basis.Step(basis.Sent, "renew of %s sent and acknowledged", l.name))
	}
	how := "was gone"
	switch {
	case gone == nil:
		steps = append(steps, l.firstDenial.Step(ended, "renew of %s found the lease gone", l.name))
	case gone.isAcquire:
		label = "two holders"
		how = gone.holder.name + " acquired it"
		fallthrough
	default:
		steps = append(steps, gone.step())
	}
	c.exclusive.Add(label, func() (string, []checker.Step) {
		return fmt.Sprintf("%s was to hold %s until %s, but %s at %s", l.name, k.key,
			quantity.At(basis.Sent+l.ttl), how, quantity.At(ended)), steps
	})
}

// checkLateEnd checks that a lease does not come back after its end, and that it ends once the store has had a whole
// TTL without a fault or an election in which to expire it.
func (c *leaseChecker) checkLateEnd(k *lockHistory0, l *lease, gone *sighting) {
	seen := l.lastSeen
	if seen == nil {
		return
	}
	reportRevival := func(end checker.Step) {
		c.expires.Add("lease came back", func() (string, []checker.Step) {
			return fmt.Sprintf("%s held %s at %s, after it had ended at %s", l.name, k.key, quantity.At(seen.Sent),
				quantity.At(end.At)), []checker.Step{l.firstSeen.step(), end, seen.step()}
		})
	}
	// A renewal with an unknown outcome may arrive at any time, and restart the TTL once.
	idle := max(l.lastRequestEnd, l.firstSeen.Returned)
	maxLifetime := (1 + l.unknownRenewals) * (c.maxTTL + clockError(c.maxTTL) + c.maxSlack + expiryGrace)
	switch {
	case c.clockFaults.overlaps(l.acquire.Sent, seen.Returned):
	case l.ackedRelease != nil && l.ackedRelease.Returned < seen.Sent:
		reportRevival(l.ackedRelease.Step(l.ackedRelease.Returned, "release of %s acknowledged", l.name))
	case gone != nil && gone.Returned < seen.Sent:
		reportRevival(gone.step())
	case c.opt.Monitored && c.disturbed.longestGap(idle, seen.Sent) > maxLifetime:
		c.expires.Add("lease did not expire", func() (string, []checker.Step) {
			steps := []checker.Step{l.firstSeen.step(), seen.step()}
			if n := len(l.renewals); n > 0 {
				last := l.renewals[n-1]
				steps = append(steps, last.Step(last.Returned, "last renew of %s acknowledged", l.name))
			}
			return fmt.Sprintf("%s still held %s %s after its last renewal, with a TTL of %s", l.name, k.key,
				quantity.Time(seen.Sent-idle), quantity.Duration(time.Duration(c.maxTTL))), steps
		})
	case seen.Sent-idle <= maxLifetime:
	case !c.opt.Monitored:
		c.expires.markUnmonitored(fmt.Sprintf("expiry undecided: %s still held %s at %s", l.name, k.key,
			quantity.At(seen.Sent)))
	case gone == nil && l.ackedRelease == nil:
		c.expires.markUndecided(fmt.Sprintf("expiry undecided: %s still held %s at %s, but the store had no undisturbed "+
			"TTL in which to expire it", l.name, k.key, quantity.At(seen.Sent)))
	}
}

// checkRenewals checks that the store acknowledges no renewal of a lease that was already known to have ended.
func (c *leaseChecker) checkRenewals(k *lockHistory0, l *lease) {
	for _, r := range l.renewals {
		var end checker.Step
		switch {
		// A leader that serves renewals without a quorum may learn of a release later than the client does.
		case l.ackedRelease != nil && l.ackedRelease.Returned+c.maxSlack < r.Sent:
			end = l.ackedRelease.Step(l.ackedRelease.Returned, "release of %s acknowledged", l.name)
		case l.expired() && l.endSighting.Returned < r.Sent:
			end = l.endSighting.step()
		default:
			continue
		}
		text := fmt.Sprintf("%s renewed %s at %s, after it had ended at %s", l.name, k.key, quantity.At(r.Sent),
			quantity.At(end.At))
		switch {
		case c.clockFaults.overlaps(l.acquire.Sent, r.Returned):
		case c.maxSlack > 0 && c.disturbed.overlaps(r.Sent-2*c.maxSlack, r.Returned): // a deposed leader may have replied
		case c.mayHaveDeposedLeader():
			c.expires.markUnmonitored("expiry undecided: " + text)
		default:
			c.expires.Add("lease came back", func() (string, []checker.Step) {
				return text, []checker.Step{end, r.Step(r.Returned, "renew of %s acknowledged", l.name)}
			})
		}
	}
}

// expired reports whether the lease was seen to end before any release.
func (l *lease) expired() bool {
	return l.endSighting != nil && (l.firstRelease == nil || l.firstRelease.Sent >= l.endSighting.Returned)
}

// checkTokens checks that an acquire gets a higher fencing token than all acquires that returned before it was sent.
func (c *leaseChecker) checkTokens(k *lockHistory0) {
	bySent := slices.DeleteFunc(slices.Clone(k.leases), func(l *lease) bool { return !l.acquired || l.token < 0 })
	byReturn := slices.SortedFunc(slices.Values(bySent), func(a, b *lease) int {
		return cmp.Compare(a.acquire.Returned, b.acquire.Returned)
	})
	c.hasTokens = c.hasTokens || len(bySent) > 0
	c.fenced.evidence += max(len(bySent)-1, 0)
	var highest *lease
	owners := make(map[int64]*lease, len(bySent))
	for _, l := range bySent {
		for ; len(byReturn) > 0 && byReturn[0].acquire.Returned < l.acquire.Sent; byReturn = byReturn[1:] {
			if highest == nil || byReturn[0].token > highest.token {
				highest = byReturn[0]
			}
		}
		label := "token reused"
		other := owners[l.token]
		if other == nil && highest != nil && highest.token > l.token {
			label = "token fell"
			other = highest
		}
		owners[l.token] = l
		if other != nil {
			c.fenced.Add(label, func() (string, []checker.Step) {
				return fmt.Sprintf("%s acquired %s with token %d, after %s had token %d", l.name, k.key, l.token,
					other.name, other.token), []checker.Step{other.grantStep(), l.grantStep()}
			})
		}
	}
}

func (l *lease) grantStep() checker.Step {
	text := fmt.Sprintf("acquire of %s granted for %s", l.name, quantity.Duration(time.Duration(l.ttl)))
	if l.token >= 0 {
		text += fmt.Sprintf(" with token %d", l.token)
	}
	return l.acquire.Step(l.acquire.Returned, "%s", text)
}

func (s *sighting) step() checker.Step {
	switch {
	case s.isAcquire:
		return s.holder.grantStep()
	case s.holder == nil:
		return s.Step(s.Returned, "inspect found the lock free")
	}
	return s.Step(s.Returned, "inspect found %s", s.holder.name)
}
