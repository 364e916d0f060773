package opstats

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"brownout/internal/history"
	"brownout/internal/run"
)

// MinNotableOutage is the length in ns from which an outage is more than a slow reply.
const MinNotableOutage = int64(250 * time.Millisecond)

// NotableOutage returns the length from which a run's outages are reported unasked. It is longer for a slow store.
func NotableOutage(phases []run.Phase) int64 {
	const usualReplies = 3
	length := MinNotableOutage
	for _, p := range phases {
		if p.Name == "baseline" {
			length = max(length, usualReplies*p.Ops["all"].Response.P90)
		}
	}
	return length
}

// A Class is a part of the load that can be unavailable on its own, such as the writes of one shard.
type Class struct {
	Noun  string // such as "read", "write", "order request" or "request"
	Shard int
}

// Describe returns a plural such as "writes" or "reads of shard 1". shards is the store's number of shards.
func (c Class) Describe(shards int) string {
	if shards > 1 {
		return fmt.Sprintf("%ss of shard %d", c.Noun, c.Shard)
	}
	return c.Noun + "s"
}

// An Availability finds the outages of each [Class] in a history, in bounded memory.
type Availability struct {
	NounOf  func(history.Kind) string
	ShardOf func(key string) int // nil treats the store as one shard
	Found   func(Class, Outage)
	// BacksOff is set if the client decides when to try again. Its wait after a failure is then part of the outage.
	BacksOff bool

	classes map[Class]*classOutages
	nouns   map[history.Kind]string
}

type classOutages struct {
	OutageFinder
	count int64
}

// Add adds an operation. Operations must arrive roughly in the order of their calls.
func (a *Availability) Add(o *history.Op) {
	// A store that cannot write may still reject a compare-and-swap, so that shows nothing either way.
	isRejectedCAS := o.Kind == history.CAS && o.Outcome == history.OK && !o.Swapped
	if o.Kind == "" || isRejectedCAS {
		return
	}

	c := a.classOf(o)
	c.count++

	waiting := run.Span{Start: o.Due, End: max(o.Return, o.Due+1)}
	succeeded := o.Outcome == history.OK && !o.Aborted()
	c.requests = append(c.requests, request{waiting, succeeded})
	if succeeded {
		c.AddSuccess(waiting.End)
	}

	const batchSize, maxDisorder = 1 << 17, int64(10 * time.Second)
	if c.count%batchSize == 0 {
		c.Advance(o.Call - maxDisorder)
	}
}

// Finish reports the remaining outages.
func (a *Availability) Finish(loadEnd int64) {
	writesFirst := func(x, y Class) int { return cmp.Or(cmp.Compare(y.Noun, x.Noun), x.Shard-y.Shard) }
	for _, class := range slices.SortedFunc(maps.Keys(a.classes), writesFirst) {
		a.classes[class].Finish(loadEnd)
	}
}

func (a *Availability) classOf(o *history.Op) *classOutages {
	if a.classes == nil {
		a.classes, a.nouns = map[Class]*classOutages{}, map[history.Kind]string{}
	}
	if a.nouns[o.Kind] == "" {
		a.nouns[o.Kind] = a.NounOf(o.Kind)
	}
	class := Class{Noun: a.nouns[o.Kind]}
	if a.ShardOf != nil {
		class.Shard = a.ShardOf(o.Key)
	}

	c := a.classes[class]
	if c == nil {
		c = &classOutages{}
		c.endsWhenIdle = !a.BacksOff
		c.Found = func(found Outage) { a.Found(class, found) }
		a.classes[class] = c
	}
	return c
}
