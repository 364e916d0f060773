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
	expiryGraceNs = int64(time.Second)
	// stallThresholdNs is the time without any reply after which the store, the host or the load generator counts as
	// stalled.
	stallThresholdNs = expiryGraceNs / 2
)

// clockTolerance returns the tolerance for a TTL, in ns. It allows for the resolution and the drift of the store's
// clock.
func clockTolerance(ttl int64) int64 { return ttl/100 + int64(2*time.Millisecond) }

// A leaseChecker is the [checker.Checker] for lease histories.
type leaseChecker struct {
	opt   Options
	locks map[string]*lockLog
	// maxTTL is the largest TTL of any acquire, in ns. maxSlack is the largest extra expiry delay (slack_ms) that the
	// store declared in the reply to an acquire, in ns.
	maxTTL, maxSlack int64
	malformedReason  string
	lastAcquireError string // the error of the last acquire that failed

	replyTimes          []int64   // the return times of the successful operations
	disturbedPeriods    timeSpans // periods in which the store may have delayed an expiry
	leaderChangePeriods timeSpans // periods in which a deposed leader may have acknowledged a renewal
	clockFaults         timeSpans // periods in which a clock of the store was wrong

	exclusionCheck, expiryCheck, fencingCheck, availabilityCheck guaranteeCheck

	hasFencingTokens bool
	// These counts appear in the summaries. A renewal or a release is late if its lease had already expired.
	numGranted, numRenewals, numRaces, numLateRenewals, numLateReleases int
}

// A guaranteeCheck collects the violations and the evidence for one finding.
type guaranteeCheck struct {
	anomaly.Set
	evidenceCount   int
	undecidedReason string // describes an anomaly that a fault or an election may explain; "" if there is none
	undecidedCode   string // the [checker.Finding] code that goes with undecidedReason
}

// markUnmonitored records an anomaly that is undecided because [Options.Monitored] is not set.
func (g *guaranteeCheck) markUnmonitored(anomaly string) {
	g.undecidedReason = anomaly + ", which a fault or an election would explain"
	g.undecidedCode = checker.NeedsMonitoring
}

// markUndecided records an anomaly that stays undecided even though the times of faults and elections are known.
func (g *guaranteeCheck) markUndecided(why string) {
	g.undecidedReason = why
	g.undecidedCode = ""
}

func (g *guaranteeCheck) finding(c anomaly.Check) checker.Finding {
	c.N = g.evidenceCount
	c.UndecidedReason = g.undecidedReason
	f := g.Finding(c)
	if f.Verdict == checker.Unknown {
		f.Code = g.undecidedCode
	}
	return f
}

// A lockLog is the history of one lock.
type lockLog struct {
	key          string
	leasesByName map[string]*lease
	leases       []*lease
	observations []lockObservation
	attempts     []acquireAttempt // all acquire operations; Findings sorts them by call time
}

// A lease is the history of one holder name: its acquire, and the renewals and releases that followed.
type lease struct {
	name         string
	acquire      anomaly.OpRef
	acquired     bool
	refused      bool // set if the acquire certainly had no effect
	ttl          int64
	fencingToken int64 // the fencing token, or -1 if there is none

	renewals           []anomaly.OpRef // the successful renewals
	unknownRenewals    int64           // the number of renewals with an unknown outcome
	lastRequestEnd     int64           // the time at which the last acquire or renewal returned
	firstDeniedRenewal *anomaly.OpRef  // the first renewal that found the lease gone, or nil
	firstRelease       *anomaly.OpRef  // the first release of any outcome, or nil
	ackedRelease       *anomaly.OpRef  // the first release that succeeded, or nil
	deniedRenewalCalls []int64         // the call time of each denied renewal

	// endObservation is the earliest observation that proves that the lease had lost the lock, or nil.
	endObservation                   *lockObservation
	firstObservation, lastInspection *lockObservation
}

// A lockObservation is an operation that observed the state of a lock: an inspect, or a successful acquire.
type lockObservation struct {
	anomaly.OpRef
	notBefore int64  // the lock had this state at some time between notBefore and the operation's return
	holder    *lease // the lease that held the lock, or nil if the lock was free
	isAcquire bool
}

func (*leaseChecker) Close() {}

// New returns an empty checker for lease histories.
func New(opt Options) checker.Checker {
	return &leaseChecker{opt: opt, locks: map[string]*lockLog{}}
}

func (ll *lockLog) getOrCreateLease(name string) *lease {
	if ll.leasesByName == nil {
		ll.leasesByName = map[string]*lease{}
	}
	l := anomaly.GetOrCreate(ll.leasesByName, name)
	if l.name == "" {
		l.name, ll.leases = strings.Clone(name), append(ll.leases, l)
	}
	return l
}

func (c *leaseChecker) Add(op *history.Op) {
	if !op.Kind.In("lease") {
		c.markMalformed(op, "is not a lease operation")
		return
	}
	k := anomaly.GetOrCreate(c.locks, op.Key)
	reply := payload.Raw(op.Data).Field("reply")
	ok := op.Outcome == history.OK
	if ok {
		c.replyTimes = append(c.replyTimes, op.Return)
	}
	isTrue := func(name string) bool {
		value := reply.Field(name)
		if ok && value != "true" && value != "false" && c.malformedReason == "" {
			c.malformedReason = anomaly.DescribeBadReply(op, fmt.Sprintf("%q, true or false", name))
		}
		return ok && value == "true"
	}
	if op.Kind == Inspect {
		c.addInspect(k, op, reply)
		return
	}
	l := k.getOrCreateLease(payload.HolderOf(payload.Raw(op.Data).Field("request")))
	if l.name == "" {
		c.markMalformed(op, `needs "holder" in its request`)
	}
	switch op.Kind {
	case Acquire:
		if l.ttl > 0 && !l.refused {
			c.markMalformed(op, "reuses the holder "+l.name+"; give each lease a name of its own")
		}
		l.acquire, l.acquired, l.lastRequestEnd = anomaly.NewOpRef(op), isTrue("acquired"), max(l.lastRequestEnd,
			op.Return)
		l.refused = !l.acquired && op.Outcome != history.Unknown
		l.ttl = int64(payload.GrantedTTL(payload.Raw(op.Data)))
		l.fencingToken = reply.Field("token").Number(-1)
		c.maxTTL = max(c.maxTTL, l.ttl)
		c.maxSlack = max(c.maxSlack, reply.Field("slack_ms").Number(0)*int64(time.Millisecond))
		if l.ttl <= 0 && l.acquired {
			c.markMalformed(op, `needs a positive "ttl_ms" in its request or reply`)
		}
		k.attempts = append(k.attempts, acquireAttempt{OpRef: l.acquire, lease: l, replied: ok, granted: l.acquired})
		if !ok {
			c.lastAcquireError = strings.Clone(op.Error)
		}
		if l.acquired {
			k.observations = append(k.observations,
				lockObservation{OpRef: l.acquire, notBefore: op.Call, holder: l, isAcquire: true})
		}
	case Renew:
		l.lastRequestEnd = max(l.lastRequestEnd, op.Return)
		switch {
		case isTrue("held"):
			l.renewals = append(l.renewals, anomaly.NewOpRef(op))
		case ok:
			l.firstDeniedRenewal = firstSent(l.firstDeniedRenewal, op)
			l.deniedRenewalCalls = append(l.deniedRenewalCalls, op.Call)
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
func (c *leaseChecker) markMalformed(op *history.Op, why string) {
	if c.malformedReason == "" {
		c.malformedReason = fmt.Sprintf("%s (op %d) %s", op.Kind, op.ID, why)
	}
}

// firstSent returns known or a reference to op, whichever was sent first. known may be nil.
func firstSent(known *anomaly.OpRef, op *history.Op) *anomaly.OpRef {
	if known != nil && known.Sent <= op.Call {
		return known
	}
	return new(anomaly.NewOpRef(op))
}

func (c *leaseChecker) addInspect(k *lockLog, op *history.Op, reply payload.Raw) {
	if op.Outcome != history.OK {
		c.disturbedPeriods = append(c.disturbedPeriods, timeSpan{op.Call, op.Return})
		return
	}
	if reply.Field("holder") == "" && c.malformedReason == "" {
		c.malformedReason = anomaly.DescribeBadReply(op, `"holder", a string or null`)
	}
	s := lockObservation{OpRef: anomaly.NewOpRef(op), notBefore: op.Call}
	if name := payload.HolderOf(reply); name != "" {
		s.holder = k.getOrCreateLease(name)
	}
	k.observations = append(k.observations, s)
}

func (c *leaseChecker) Findings(ctx context.Context, _ checker.Options) ([]checker.Finding, error) {
	if c.malformedReason != "" {
		return []checker.Finding{anomaly.MalformedFinding("lease", c.malformedReason)}, nil
	}
	c.findDisturbances()
	for _, key := range slices.Sorted(maps.Keys(c.locks)) {
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		k := c.locks[key]
		k.key = key
		k.sortAndLinkObservations()
		for _, l := range k.leases {
			l.endObservation = k.firstObservationAfterEnd(l)
			c.checkEarlyEnd(k, l, l.endObservation)
			c.checkLateEnd(k, l, l.endObservation)
			c.checkRenewals(k, l)
			c.countEvidence(k, l)
		}
		c.checkFencingTokens(k)
		c.checkRefusals(k)
	}
	return c.buildFindings(), nil
}

func (ll *lockLog) sortAndLinkObservations() {
	ll.sortAttempts()
	slices.SortStableFunc(ll.leases, func(a, b *lease) int { return cmp.Compare(a.acquire.Sent, b.acquire.Sent) })
	for i := range ll.observations {
		s := &ll.observations[i]
		if l := s.holder; s.isAcquire && s.Returned < s.Sent+l.ttl-clockTolerance(l.ttl) &&
			(l.firstRelease == nil || l.firstRelease.Sent > s.Returned) {
			s.notBefore = s.Returned // the lease cannot have ended yet, so it holds the lock when the reply arrives
		}
	}
	slices.SortFunc(ll.observations, func(a, b lockObservation) int { return cmp.Compare(a.notBefore, b.notBefore) })
	for i := range ll.observations {
		s := &ll.observations[i]
		if l := s.holder; l != nil {
			if l.firstObservation == nil || s.Returned < l.firstObservation.Returned {
				l.firstObservation = s
			}
			if !s.isAcquire {
				l.lastInspection = s
			}
		}
	}
}

// firstObservationAfterEnd returns the earliest observation that proves that lease l had lost its lock, or nil.
func (ll *lockLog) firstObservationAfterEnd(l *lease) (gone *lockObservation) {
	if l.firstObservation == nil {
		return nil
	}
	next := sort.Search(len(ll.observations),
		func(i int) bool { return ll.observations[i].notBefore > l.firstObservation.Returned })
	for i := next; i < len(ll.observations); i++ {
		s := &ll.observations[i]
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
func (c *leaseChecker) checkEarlyEnd(k *lockLog, l *lease, gone *lockObservation) {
	if l.refused && l.firstObservation != nil {
		c.exclusionCheck.Add("phantom holder", func() (string, []checker.Step) {
			return fmt.Sprintf("%s held %s although its acquire was refused", l.name, k.key),
				[]checker.Step{
					l.acquire.Step(l.acquire.Returned, "acquire of %s refused", l.name),
					l.firstObservation.conflictStep(),
				}
		})
	}
	if !l.acquired {
		return
	}
	ended := int64(math.MaxInt64)
	if gone != nil {
		ended = gone.Returned
	}
	if l.firstDeniedRenewal != nil && l.firstDeniedRenewal.Returned < ended {
		gone = nil
		ended = l.firstDeniedRenewal.Returned
	}
	// A renewal counts only if it was acknowledged before the previous acquire or renewal expired.
	lastValidGrant := l.acquire
	last := l.acquire
	ttl := l.ttl - clockTolerance(l.ttl)
	slices.SortFunc(l.renewals, func(a, b anomaly.OpRef) int { return cmp.Compare(a.Sent, b.Sent) })
	for _, r := range l.renewals {
		if r.Returned >= last.Sent+ttl || (r.Returned > ended && ended < lastValidGrant.Sent+ttl) {
			break
		}
		last = r
		if !c.leaderChangePeriods.overlaps(r.Sent, r.Returned) {
			lastValidGrant = r
		}
	}
	if ended >= lastValidGrant.Sent+ttl || (l.firstRelease != nil && l.firstRelease.Sent <= ended) ||
		c.clockFaults.overlaps(l.acquire.Sent, max(ended, lastValidGrant.Returned)) {
		return
	}
	if c.mayHaveDeposedLeader() && ended >= l.acquire.Sent+ttl {
		c.exclusionCheck.markUnmonitored(fmt.Sprintf("exclusion undecided: %s lost %s at %s in spite of a renewal",
			l.name,
			k.key, quantity.TimeOffset(ended)))
		return
	}
	label := "lease ended early"
	steps := []checker.Step{l.grantStep()}
	if lastValidGrant != l.acquire {
		steps = append(steps, lastValidGrant.Step(lastValidGrant.Sent, "renew of %s sent and acknowledged", l.name))
	}
	how := "was gone"
	switch {
	case gone == nil:
		steps = append(steps, l.firstDeniedRenewal.Step(ended, "renew of %s found the lease gone", l.name))
	case gone.isAcquire:
		label = "two holders"
		how = gone.holder.name + " acquired it"
		fallthrough
	default:
		steps = append(steps, gone.conflictStep())
	}
	c.exclusionCheck.Add(label, func() (string, []checker.Step) {
		return fmt.Sprintf("%s was to hold %s until %s, but %s at %s", l.name, k.key,
			quantity.TimeOffset(lastValidGrant.Sent+l.ttl), how, quantity.TimeOffset(ended)), steps
	})
}

// checkLateEnd checks that a lease does not hold the lock again after it has ended. It also checks that the lease
// expires once a whole TTL has passed without a fault or an election.
func (c *leaseChecker) checkLateEnd(k *lockLog, l *lease, gone *lockObservation) {
	seen := l.lastInspection
	if seen == nil {
		return
	}
	reportRevival := func(end checker.Step) {
		c.expiryCheck.Add("lease came back", func() (string, []checker.Step) {
			text := fmt.Sprintf("%s held %s at %s, after it had ended at %s", l.name, k.key,
				quantity.TimeOffset(seen.Sent), quantity.TimeOffset(end.At))
			return text, []checker.Step{l.firstObservation.conflictStep(), end, seen.conflictStep()}
		})
	}
	// A renewal with an unknown outcome may arrive at any time, and restart the TTL once.
	idleSince := max(l.lastRequestEnd, l.firstObservation.Returned)
	maxLifetime := (1 + l.unknownRenewals) * (c.maxTTL + clockTolerance(c.maxTTL) + c.maxSlack + expiryGraceNs)
	switch {
	case c.clockFaults.overlaps(l.acquire.Sent, seen.Returned):
	case l.ackedRelease != nil && l.ackedRelease.Returned < seen.Sent:
		reportRevival(l.ackedRelease.Step(l.ackedRelease.Returned, "release of %s acknowledged", l.name))
	case gone != nil && gone.Returned < seen.Sent:
		reportRevival(gone.conflictStep())
	case c.opt.Monitored && c.disturbedPeriods.longestGap(idleSince, seen.Sent) > maxLifetime:
		c.expiryCheck.Add("lease did not expire", func() (string, []checker.Step) {
			steps := []checker.Step{l.firstObservation.conflictStep(), seen.conflictStep()}
			if n := len(l.renewals); n > 0 {
				last := l.renewals[n-1]
				steps = append(steps, last.Step(last.Returned, "last renew of %s acknowledged", l.name))
			}
			return fmt.Sprintf("%s still held %s %s after its last renewal, with a TTL of %s", l.name, k.key,
				quantity.Time(seen.Sent-idleSince), quantity.Duration(time.Duration(c.maxTTL))), steps
		})
	case seen.Sent-idleSince <= maxLifetime:
	case !c.opt.Monitored:
		c.expiryCheck.markUnmonitored(fmt.Sprintf("expiry undecided: %s still held %s at %s", l.name, k.key,
			quantity.TimeOffset(seen.Sent)))
	case gone == nil && l.ackedRelease == nil:
		c.expiryCheck.markUndecided(fmt.Sprintf("expiry undecided: %s still held %s at %s, but the store had no undisturbed "+
			"TTL in which to expire it", l.name, k.key, quantity.TimeOffset(seen.Sent)))
	}
}

// checkRenewals checks that the store acknowledges no renewal of a lease that was already known to have ended.
func (c *leaseChecker) checkRenewals(k *lockLog, l *lease) {
	for _, r := range l.renewals {
		var end checker.Step
		switch {
		// A leader that serves renewals without a quorum may learn of a release later than the client does.
		case l.ackedRelease != nil && l.ackedRelease.Returned+c.maxSlack < r.Sent:
			end = l.ackedRelease.Step(l.ackedRelease.Returned, "release of %s acknowledged", l.name)
		case l.expired() && l.endObservation.Returned < r.Sent:
			end = l.endObservation.conflictStep()
		default:
			continue
		}
		text := fmt.Sprintf("%s renewed %s at %s, after it had ended at %s", l.name, k.key, quantity.TimeOffset(r.Sent),
			quantity.TimeOffset(end.At))
		switch {
		case c.clockFaults.overlaps(l.acquire.Sent, r.Returned):
		case c.maxSlack > 0 && c.disturbedPeriods.overlaps(r.Sent-2*c.maxSlack, r.Returned): // a deposed leader may have replied
		case c.mayHaveDeposedLeader():
			c.expiryCheck.markUnmonitored("expiry undecided: " + text)
		default:
			c.expiryCheck.Add("lease came back", func() (string, []checker.Step) {
				return text, []checker.Step{end, r.Step(r.Returned, "renew of %s acknowledged", l.name)}
			})
		}
	}
}

// expired reports whether the lease was seen to end before any release.
func (l *lease) expired() bool {
	return l.endObservation != nil && (l.firstRelease == nil || l.firstRelease.Sent >= l.endObservation.Returned)
}

// checkFencingTokens checks that an acquire gets a higher fencing token than all acquires that returned before it was
// sent.
func (c *leaseChecker) checkFencingTokens(k *lockLog) {
	bySent := slices.DeleteFunc(slices.Clone(k.leases),
		func(l *lease) bool { return !l.acquired || l.fencingToken < 0 })
	byReturn := slices.SortedFunc(slices.Values(bySent), func(a, b *lease) int {
		return cmp.Compare(a.acquire.Returned, b.acquire.Returned)
	})
	c.hasFencingTokens = c.hasFencingTokens || len(bySent) > 0
	c.fencingCheck.evidenceCount += max(len(bySent)-1, 0)
	var highest *lease
	owners := make(map[int64]*lease, len(bySent))
	for _, l := range bySent {
		for ; len(byReturn) > 0 && byReturn[0].acquire.Returned < l.acquire.Sent; byReturn = byReturn[1:] {
			if highest == nil || byReturn[0].fencingToken > highest.fencingToken {
				highest = byReturn[0]
			}
		}
		label := "token reused"
		other := owners[l.fencingToken]
		if other == nil && highest != nil && highest.fencingToken > l.fencingToken {
			label = "token fell"
			other = highest
		}
		owners[l.fencingToken] = l
		if other != nil {
			c.fencingCheck.Add(label, func() (string, []checker.Step) {
				return fmt.Sprintf("%s acquired %s with token %d, after %s had token %d", l.name, k.key, l.fencingToken,
					other.name, other.fencingToken), []checker.Step{other.grantStep(), l.grantStep()}
			})
		}
	}
}

func (l *lease) grantStep() checker.Step {
	text := fmt.Sprintf("acquire of %s granted for %s", l.name, quantity.Duration(time.Duration(l.ttl)))
	if l.fencingToken >= 0 {
		text += fmt.Sprintf(" with token %d", l.fencingToken)
	}
	return l.acquire.Step(l.acquire.Returned, "%s", text)
}

func (o *lockObservation) conflictStep() checker.Step {
	switch {
	case o.isAcquire:
		return o.holder.grantStep()
	case o.holder == nil:
		return o.Step(o.Returned, "inspect found the lock free")
	}
	return o.Step(o.Returned, "inspect found %s", o.holder.name)
}
