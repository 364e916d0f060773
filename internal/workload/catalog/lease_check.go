package catalog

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
	"brownout/internal/history"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// The lease checks use only the times at which requests were sent and answered. A store starts a TTL no earlier than
// the request was sent, and reads a lock no later than its reply arrived. So a slow host or load generator weakens the
// evidence against a store, and never adds any.

const (
	// expiryGrace is how long a store may take to notice and apply an expiry, beyond its own slack.
	expiryGrace = int64(time.Second)
	// stallAfter is the time without any reply from which the store, the host or the load generator counts as stalled.
	stallAfter = expiryGrace / 2
)

// clockError allows for the resolution and the rate of the store's clock.
func clockError(ttl int64) int64 { return ttl/100 + int64(2*time.Millisecond) }

type leaseChecker struct {
	locks      map[string]*lockLog
	ttl, slack int64 // the largest that were granted
	badReply   string
	refusal    string // the error of the last acquire that failed

	events    []run.Event
	replies   []int64 // times of the successful operations
	disturbed spans   // when the store may have delayed an expiry
	handovers spans   // when a deposed leader may have acknowledged a renewal
	clocks    spans   // clock faults

	early, late, fencing      Anomalies
	acquired, renewed, tokens int
	expired                   int

	overdue string // describes a lease that outlived its TTL during disturbances, and was not seen to end
}

// A lockLog is the history of one lock.
type lockLog struct {
	key       string
	byName    map[string]*lease
	leases    []*lease
	sightings []sighting
}

// A lease is an acquire and what followed it.
type lease struct {
	name     string
	acquire  opRef
	acquired bool
	refused  bool // the acquire certainly had no effect
	ttl      int64
	token    int64 // -1 for none

	renewals []opRef // that succeeded
	unsure   int64   // renewals with an unknown outcome
	lastSent int64   // when the last acquire or renewal ended
	denial   *opRef  // the renewal that found it gone
	release  *opRef
	released bool // the release succeeded

	firstSeen, lastSeen *sighting
}

// A sighting is an operation that saw the state of a lock: an inspect, or an acquire that succeeded.
type sighting struct {
	opRef
	after   int64  // the lock had this state at some time from here until the operation returned
	holder  *lease // nil if it was free
	acquire bool
}

func (*leaseChecker) Close() {}

// Inform implements [Informed].
func (c *leaseChecker) Inform(r Run) { c.events = r.Events }

func (k *lockLog) lease(name string) *lease {
	if k.byName == nil {
		k.byName = map[string]*lease{}
	}
	l := entry(k.byName, name)
	if l.name == "" {
		l.name, k.leases = strings.Clone(name), append(k.leases, l)
	}
	return l
}

func (c *leaseChecker) Add(op *history.Op) {
	k, reply, ok := entry(c.locks, op.Key), raw(op.Data).field("reply"), op.Outcome == history.OK
	if ok {
		c.replies = append(c.replies, op.Return)
	}
	isTrue := func(name string) bool {
		value := reply.field(name)
		if ok && value != "true" && value != "false" && c.badReply == "" {
			c.badReply = badReply(op, fmt.Sprintf("%q, true or false", name))
		}
		return ok && value == "true"
	}
	if op.Kind == Inspect {
		c.addInspect(k, op, reply)
		return
	}
	l := k.lease(holderOf(raw(op.Data).field("request")))
	switch op.Kind {
	case Acquire:
		l.acquire, l.acquired, l.lastSent = refOf(op), isTrue("acquired"), max(l.lastSent, op.Return)
		l.refused = !l.acquired && op.Outcome != history.Unknown
		l.ttl, l.token = int64(grantedTTL(raw(op.Data))), reply.field("token").number(-1)
		c.ttl, c.slack = max(c.ttl, l.ttl), max(c.slack, reply.field("slack_ms").number(0)*int64(time.Millisecond))
		if !ok {
			c.refusal = strings.Clone(op.Error)
		}
		if l.acquired {
			k.sightings = append(k.sightings, sighting{opRef: l.acquire, after: op.Call, holder: l, acquire: true})
		}
	case Renew:
		switch l.lastSent = max(l.lastSent, op.Return); {
		case isTrue("held"):
			l.renewals = append(l.renewals, refOf(op))
		case ok:
			l.denial = new(refOf(op))
		case op.Outcome == history.Unknown:
			l.unsure++
		}
	case Release:
		l.release, l.released = new(refOf(op)), ok
	}
}

func (c *leaseChecker) addInspect(k *lockLog, op *history.Op, reply raw) {
	if op.Outcome != history.OK {
		c.disturbed = append(c.disturbed, span{op.Call, op.Return})
		return
	}
	if reply.field("holder") == "" && c.badReply == "" {
		c.badReply = badReply(op, `"holder", a string or null`)
	}
	s := sighting{opRef: refOf(op), after: op.Call}
	if name := holderOf(reply); name != "" {
		s.holder = k.lease(name)
	}
	k.sightings = append(k.sightings, s)
}

func (c *leaseChecker) Check(ctx context.Context, _ checker.Options) (Report, error) {
	if c.badReply != "" {
		return Report{Checks: []run.Check{{Name: Lease, Why: c.badReply}}}, nil
	}
	c.findDisturbances()
	for _, key := range slices.Sorted(maps.Keys(c.locks)) {
		if ctx.Err() != nil {
			return Report{}, context.Cause(ctx)
		}
		k := c.locks[key]
		k.key = key
		k.sort()
		for _, l := range k.leases {
			gone := k.firstWithout(l)
			c.checkEarly(k, l, gone)
			c.checkLate(k, l, gone)
		}
		c.checkTokens(k)
	}
	checks := []run.Check{
		c.early.Check("exclusive", fmt.Sprintf("none of %d leases ended early (%d renewals)", c.acquired, c.renewed)),
		c.late.Check("expires", fmt.Sprintf("no lease outlived its TTL (%d expired)", c.expired)),
	}
	if c.acquired == 0 && checks[0].Verdict == run.Pass {
		checks[0].Verdict, checks[0].Reason = run.Inconclusive, run.NothingSeen
		checks[0].Why = "nothing observed: no acquire succeeded" + lastError(c.refusal)
	}
	if c.overdue != "" && checks[1].Verdict == run.Pass {
		checks[1].Verdict, checks[1].Why = run.Inconclusive, "expiry undecided: "+c.overdue
	}
	if c.tokens > 0 {
		checks = append(checks, c.fencing.Check("fenced", fmt.Sprintf("%d fencing tokens rise", c.tokens)))
	}
	return Report{Checks: checks}, nil
}

func (k *lockLog) sort() {
	slices.SortStableFunc(k.leases, func(a, b *lease) int { return cmp.Compare(a.acquire.sent, b.acquire.sent) })
	for i := range k.sightings {
		s := &k.sightings[i]
		if l := s.holder; s.acquire && s.returned < s.sent+l.ttl-clockError(l.ttl) &&
			(l.release == nil || l.release.sent > s.returned) {
			s.after = s.returned // the lease still has to hold the lock when the reply arrives
		}
	}
	slices.SortFunc(k.sightings, func(a, b sighting) int { return cmp.Compare(a.after, b.after) })
	for i := range k.sightings {
		s := &k.sightings[i]
		if l := s.holder; l != nil {
			if l.firstSeen == nil || s.returned < l.firstSeen.returned {
				l.firstSeen = s
			}
			if !s.acquire {
				l.lastSeen = s
			}
		}
	}
}

// firstWithout returns the earliest proof that a lease no longer held its lock, or nil.
func (k *lockLog) firstWithout(l *lease) (gone *sighting) {
	if l.firstSeen == nil {
		return nil
	}
	next := sort.Search(len(k.sightings), func(i int) bool { return k.sightings[i].after > l.firstSeen.returned })
	for i := next; i < len(k.sightings); i++ {
		s := &k.sightings[i]
		if gone != nil && s.after > gone.returned {
			break
		}
		if s.holder != l && (gone == nil || s.returned < gone.returned) {
			gone = s
		}
	}
	return gone
}

// checkEarly compares the end of a lease with the time until which the store had guaranteed it.
func (c *leaseChecker) checkEarly(k *lockLog, l *lease, gone *sighting) {
	if l.refused && l.firstSeen != nil {
		c.early.Add("phantom holder", func() (string, []Step) {
			return fmt.Sprintf("%s held %s although its acquire was refused", l.name, k.key),
				[]Step{l.acquire.step(l.acquire.returned, "acquire of %s refused", l.name), l.firstSeen.describe()}
		})
	}
	if !l.acquired {
		return
	}
	c.acquired, c.renewed = c.acquired+1, c.renewed+len(l.renewals)
	ended := int64(math.MaxInt64)
	if gone != nil {
		ended = gone.returned
	}
	if l.denial != nil && l.denial.returned < ended {
		gone, ended = nil, l.denial.returned
	}
	// A renewal counts only if it was acknowledged before the previous one ran out.
	basis, last, ttl := l.acquire, l.acquire, l.ttl-clockError(l.ttl)
	slices.SortFunc(l.renewals, func(a, b opRef) int { return cmp.Compare(a.sent, b.sent) })
	for _, r := range l.renewals {
		if r.returned >= last.sent+ttl || r.returned > ended && ended < basis.sent+ttl {
			break
		}
		if last = r; !c.handovers.overlap(r.sent, r.returned) {
			basis = r
		}
	}
	if ended >= basis.sent+ttl || l.release != nil && l.release.sent <= ended ||
		c.clocks.overlap(l.acquire.sent, max(ended, basis.returned)) {
		return
	}
	label, steps := "lease ended early", []Step{l.granted()}
	if basis != l.acquire {
		steps = append(steps, basis.step(basis.sent, "renew of %s sent and acknowledged", l.name))
	}
	how := "was gone"
	switch {
	case gone == nil:
		steps = append(steps, l.denial.step(ended, "renew of %s found the lease gone", l.name))
	case gone.acquire:
		label, how = "two holders", gone.holder.name+" acquired it"
		fallthrough
	default:
		steps = append(steps, gone.describe())
	}
	c.early.Add(label, func() (string, []Step) {
		return fmt.Sprintf("%s was to hold %s until %s, but %s at %s", l.name, k.key,
			quantity.At(basis.sent+l.ttl), how, quantity.At(ended)), steps
	})
}

// checkLate checks that a lease stays ended, and that it ends once the store has had an undisturbed TTL to expire it.
func (c *leaseChecker) checkLate(k *lockLog, l *lease, gone *sighting) {
	if gone != nil && l.release == nil {
		c.expired++
	}
	seen := l.lastSeen
	if seen == nil {
		return
	}
	revived := func(end Step) {
		c.late.Add("lease came back", func() (string, []Step) {
			return fmt.Sprintf("%s held %s at %s, after it had ended at %s", l.name, k.key, quantity.At(seen.sent),
				quantity.At(end.At)), []Step{l.firstSeen.describe(), end, seen.describe()}
		})
	}
	// A renewal with an unknown outcome may arrive at any time, and restart the TTL once.
	idle, need := max(l.lastSent, l.firstSeen.returned), (1+l.unsure)*(c.ttl+clockError(c.ttl)+c.slack+expiryGrace)
	switch {
	case c.clocks.overlap(l.acquire.sent, seen.returned):
	case l.released && l.release.returned < seen.sent:
		revived(l.release.step(l.release.returned, "release of %s acknowledged", l.name))
	case gone != nil && gone.returned < seen.sent:
		revived(gone.describe())
	case c.disturbed.longestGap(idle, seen.sent) > need:
		c.late.Add("lease did not expire", func() (string, []Step) {
			steps := []Step{l.firstSeen.describe(), seen.describe()}
			if n := len(l.renewals); n > 0 {
				last := l.renewals[n-1]
				steps = append(steps, last.step(last.returned, "last renew of %s acknowledged", l.name))
			}
			return fmt.Sprintf("%s still held %s %s after its last renewal, with a TTL of %s", l.name, k.key,
				quantity.Time(seen.sent-idle), quantity.Duration(time.Duration(c.ttl))), steps
		})
	case gone == nil && !l.released && seen.sent-idle > need:
		c.overdue = fmt.Sprintf("%s still held %s at %s, but the store had no undisturbed TTL in which to expire it",
			l.name, k.key, quantity.At(seen.sent))
	}
}

// checkTokens checks that an acquire gets a higher token than all that had returned before it was sent.
func (c *leaseChecker) checkTokens(k *lockLog) {
	bySent := slices.DeleteFunc(slices.Clone(k.leases), func(l *lease) bool { return !l.acquired || l.token < 0 })
	byReturn := slices.SortedFunc(slices.Values(bySent), func(a, b *lease) int {
		return cmp.Compare(a.acquire.returned, b.acquire.returned)
	})
	c.tokens += len(bySent)
	var highest *lease
	owners := make(map[int64]*lease, len(bySent))
	for _, l := range bySent {
		for ; len(byReturn) > 0 && byReturn[0].acquire.returned < l.acquire.sent; byReturn = byReturn[1:] {
			if highest == nil || byReturn[0].token > highest.token {
				highest = byReturn[0]
			}
		}
		label, other := "token reused", owners[l.token]
		if other == nil && highest != nil && highest.token > l.token {
			label, other = "token fell", highest
		}
		if owners[l.token] = l; other != nil {
			c.fencing.Add(label, func() (string, []Step) {
				return fmt.Sprintf("%s acquired %s with token %d, after %s had token %d", l.name, k.key, l.token,
					other.name, other.token), []Step{other.granted(), l.granted()}
			})
		}
	}
}

func (l *lease) granted() Step {
	text := fmt.Sprintf("acquire of %s granted for %s", l.name, quantity.Duration(time.Duration(l.ttl)))
	if l.token >= 0 {
		text += fmt.Sprintf(" with token %d", l.token)
	}
	return l.acquire.step(l.acquire.returned, "%s", text)
}

func (s *sighting) describe() Step {
	switch {
	case s.acquire:
		return s.holder.granted()
	case s.holder == nil:
		return s.step(s.returned, "inspect found the lock free")
	}
	return s.step(s.returned, "inspect found %s", s.holder.name)
}
