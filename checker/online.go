package checker

import (
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/internal/history"
)

// An Online finds violations while a history is being recorded, with bounded memory: two versions of a key that must
// each precede the other, a self-contradictory cas reply, or a duplicated append. It can miss violations. It has no
// false positives if values are unique and deletes write tombstones; otherwise call [Online.AllowRemovals].
// Operations arrive in any order, each when its outcome is known.
//
// It is not safe for concurrent use.
type Online struct {
	keys          map[string]*onlineKey
	spanQueue     []queuedSpan // the remembered versions in the order of their first appearance, for eviction
	keyQueue      []string     // the remembered keys in the order of their first appearance, for eviction
	allowsRemoval bool         // set by [Online.AllowRemovals]
	hasEvictedKey bool         // set once any key has been evicted
}

// These limits keep the memory of an [Online] checker at about 25 MB (see BenchmarkOnline).
const (
	maxOnlineVersions = 50_000                       // the limit on the remembered versions of all keys together
	bucketWidthNs     = int64(50 * time.Millisecond) // the range of minReturn times that one bucket covers
	maxBucketsPerKey  = 200                          // the limit for one key; it covers 10 s, or more if writes are rare
	// maxTotalBuckets limits the buckets of all keys together. With many keys, each key gets fewer buckets.
	maxTotalBuckets  = 120_000
	minBucketsPerKey = 4
	maxOnlineKeys    = 10_000
)

// A versionSpan is what an [Online] checker knows about one version of a key: the earliest return and the latest call
// of the operations that wrote or read it. token identifies the version, see [lastValuePart].
type versionSpan struct {
	token              string
	minReturn, maxCall int64
}

// A queuedSpan identifies a remembered version in the eviction queue.
type queuedSpan struct {
	key   *onlineKey
	token string
}

// A spanBucket covers the versions whose earliest return falls into one time range. It keeps the two versions with the
// latest call.
type spanBucket struct {
	index, maxCall int64 // the range's number (minReturn / bucketWidthNs), and the largest maxCall so far
	latestCalled   [2]*versionSpan
}

// An onlineKey holds the recent versions of one key that an [Online] checker remembers.
type onlineKey struct {
	spans              map[string]*versionSpan
	buckets            []spanBucket // sorted by index
	mayHaveBeenDeleted bool         // set if a delete may have left the key absent, so that absence is not a unique version
}

// NewOnline returns an online checker that has seen no operations.
func NewOnline() *Online { return &Online{keys: map[string]*onlineKey{}} }

// AllowRemovals declares that deletes may leave their keys absent. A delete that is still in flight can then explain an
// absent key, so the checker ignores reads that find no value. Call it before the first operation.
func (online *Online) AllowRemovals() { online.allowsRemoval = true }

// Add checks the next operation. bad reports that the history is not linearizable, and text explains why.
func (online *Online) Add(o *history.Op) (text string, bad bool) {
	if o.Outcome == history.Fail {
		return "", false
	}
	k := online.keys[o.Key]
	if k == nil {
		k = online.addKey(o.Key)
	}
	x := op{Op: o}
	if x.isDeleteToAbsent() {
		k.mayHaveBeenDeleted = true
	}
	if x.observesState() {
		if text := describeInconsistentReply(o); text != "" {
			return text, true
		}
	}
	if x.mayWrite() && o.Value != nil {
		ret := int64(timeNever)
		if x.completed() {
			ret = o.Return
		}
		text, bad = online.recordVersion(k, o, lastValuePart(o.Value), ret)
	}
	if x.observesState() && !(o.Result == nil && k.mayHaveBeenDeleted) && !bad {
		text, bad = online.recordVersion(k, o, lastValuePart(o.Result), o.Return)
	}
	return text, bad
}

// addKey starts to track a new key. It evicts the oldest key if there are more than maxOnlineKeys.
func (online *Online) addKey(key string) *onlineKey {
	// If this key was evicted earlier, a forgotten delete may have left it absent.
	k := &onlineKey{
		spans:              map[string]*versionSpan{"": {minReturn: math.MinInt64, maxCall: math.MinInt64}},
		mayHaveBeenDeleted: online.hasEvictedKey || online.allowsRemoval,
	}
	online.keys[key] = k
	online.keyQueue = append(online.keyQueue, key)
	if len(online.keyQueue) > maxOnlineKeys {
		old := online.keys[online.keyQueue[0]]
		// spanQueue may still point to the evicted key, so release the key's memory.
		old.spans = nil
		old.buckets = nil
		delete(online.keys, online.keyQueue[0])
		online.keyQueue[0] = ""
		online.keyQueue = online.keyQueue[1:]
		online.hasEvictedKey = true
	}
	return k
}

// maxSearchedSuffixBytes limits the suffix of a value that is searched for a duplicated append.
const maxSearchedSuffixBytes = 4 << 10

// describeInconsistentReply describes a contradiction within a single reply: an inconsistent cas, or a duplicated
// append. It returns "" if there is none.
func describeInconsistentReply(o *history.Op) string {
	if o.Kind == history.CAS && o.Swapped != equalValues(o.Expect, o.Result) {
		return fmt.Sprintf("%s: the cas of operation %d found %s and expected %s, and swapped: %t", o.Key, o.ID,
			quoteValue(o.Result), quoteValue(o.Expect), o.Swapped)
	}
	last := lastValuePart(o.Result)
	if !strings.HasPrefix(last, "+") {
		return ""
	}
	v := *o.Result
	// The last element ends the value, so an occurrence that is followed by "+" is a second copy.
	if end := v[max(0, len(v)-maxSearchedSuffixBytes):]; strings.Contains(end, last+"+") {
		return fmt.Sprintf("%s: operation %d found %q twice (%s by client %d)", o.Key, o.ID, last, o.Kind, o.Client)
	}
	return ""
}

// lastValuePart returns the last part of a value, which identifies the write that produced it: "+a3" for "v1+a2+a3".
func lastValuePart(v *string) string {
	if v == nil {
		return ""
	}
	return (*v)[max(0, strings.LastIndexByte(*v, '+')):]
}

// recordVersion extends the time span of the version that token identifies, with o's call time and with ret, the time
// by which the version existed. If the version then contradicts another version, it returns an explanation and true.
func (online *Online) recordVersion(k *onlineKey, o *history.Op, token string, ret int64) (string, bool) {
	span := k.spans[token]
	if span == nil {
		token = strings.Clone(token) // do not retain the long value that token may be a suffix of
		span = &versionSpan{token: token, minReturn: timeNever, maxCall: math.MinInt64}
		k.spans[token] = span
		online.spanQueue = append(online.spanQueue, queuedSpan{k, token})
		if len(online.spanQueue) > maxOnlineVersions {
			delete(online.spanQueue[0].key.spans, online.spanQueue[0].token)
			online.spanQueue[0] = queuedSpan{}
			online.spanQueue = online.spanQueue[1:]
		}
	}
	span.minReturn = min(span.minReturn, ret)
	span.maxCall = max(span.maxCall, o.Call)
	if span.minReturn == timeNever {
		return "", false
	}
	k.addToBucket(span, max(min(maxBucketsPerKey, maxTotalBuckets/len(online.keys)), minBucketsPerKey))
	other := k.findContradiction(span)
	if other == nil {
		return "", false
	}
	return fmt.Sprintf("%s: %s and %s must each precede the other, as operation %d shows (%s by client %d)",
		o.Key, versionSpanName(span), versionSpanName(other), o.ID, o.Kind, o.Client), true
}

func versionSpanName(span *versionSpan) string {
	if span.token == "" {
		return "absent"
	}
	return fmt.Sprintf("%q", span.token)
}

// findContradiction returns a version such that it and the version of span must each precede the other, or nil if there
// is none.
func (k *onlineKey) findContradiction(span *versionSpan) *versionSpan {
	if first := k.spans[""]; first != span && !k.mayHaveBeenDeleted && spansContradict(span, first) {
		return first
	}
	for i := len(k.buckets) - 1; i >= 0; i-- {
		if k.buckets[i].maxCall <= span.minReturn {
			continue // every operation in this bucket was called by the time that the version existed
		}
		for _, other := range k.buckets[i].latestCalled {
			if other != nil && other != span && spansContradict(span, other) {
				return other
			}
		}
	}
	return nil
}

// spansContradict reports whether versions a and b must each precede the other.
func spansContradict(a, b *versionSpan) bool {
	return a.minReturn < b.maxCall && b.minReturn < a.maxCall
}

// addToBucket adds a version's span to the bucket for its minReturn, where findContradiction can find it. The key keeps
// at most bucketLimit buckets, and drops the oldest.
func (k *onlineKey) addToBucket(span *versionSpan, bucketLimit int) {
	if span.minReturn == math.MinInt64 {
		return
	}
	at := span.minReturn / bucketWidthNs
	i := len(k.buckets)
	for i > 0 && k.buckets[i-1].index > at {
		i--
	}
	if i == 0 || k.buckets[i-1].index != at {
		if i == 0 && len(k.buckets) >= bucketLimit {
			return // the version is older than all remembered buckets
		}
		k.buckets = append(k.buckets, spanBucket{})
		copy(k.buckets[i+1:], k.buckets[i:])
		k.buckets[i] = spanBucket{index: at, maxCall: math.MinInt64}
		i++
		if over := len(k.buckets) - bucketLimit; over > 0 {
			k.buckets = append(k.buckets[:0], k.buckets[over:]...)
			i -= over
			if i <= 0 {
				return // the version's own bucket was among the oldest, and has just been dropped
			}
		}
	}
	b := &k.buckets[i-1]
	b.maxCall = max(b.maxCall, span.maxCall)
	top := &b.latestCalled
	switch {
	case top[0] == span || top[1] == span:
	case top[0] == nil:
		top[0] = span
	case top[1] == nil:
		top[1] = span
	case top[0].maxCall < top[1].maxCall && top[0].maxCall < span.maxCall:
		top[0] = span
	case top[1].maxCall < span.maxCall:
		top[1] = span
	}
}
