package checker

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"brownout/internal/history"
)

// A search that finds no order says nothing of why. But all was well until one operation
// returned, and what it might have found instead, another search tells for each value.

// maxInstead is how many values are tried.
const maxInstead = 16

// A verdict that no rule explains is told so: the label, and a sentence about who made it so.
type guilt struct{ label, text string }

// instead looks at the shortest illegal beginning of a history, which ended at a time.
func (l *limit) instead(init *string, ops []op, at int64) guilt {
	stop := time.Now().Add(300 * time.Millisecond)
	for i := range ops {
		if o := &ops[i]; o.completed() && o.Return == at && (o.observes() || o.Blind) && l.explain.Load() > 0 {
			if g, guilty := l.blame(init, ops, i, stop); guilty {
				return g
			}
		}
	}
	return guilt{label: "not linearizable"}
}

// blame asks what operation i can have found. Not guilty: what it says, or nobody knows.
func (l *limit) blame(init *string, ops []op, i int, stop time.Time) (g guilt, guilty bool) {
	z := &ops[i]
	// read searches with a get of v in place of z, called at a time.
	read := func(v *string, from int64) Verdict {
		o := *z.Op
		o.Kind = history.Get
		o.Value = nil
		o.Expect = nil
		o.Result = v
		o.Blind = false
		o.Swapped = false
		o.Call = from
		with := slices.Clone(ops)
		with[i] = op{&o, o.Return}
		answer, _, _ := settle(piece{init, with}, l, stop)
		return answer
	}
	values := states(init, ops)
	if len(values) > maxInstead {
		return g, false
	}
	var could []*string
	for _, v := range values {
		switch read(v, z.Call) {
		case OK:
			could = append(could, v)
		case Unknown:
			return g, false
		}
	}
	found := func(v *string) bool { return equal(v, z.Result) }
	if z.Blind {
		found = func(v *string) bool { return !equal(v, z.Expect) }
	}
	switch there := slices.ContainsFunc(could, found); {
	case len(could) == 0: // others are to blame that returned at the same time, or there are appends
		return g, false
	case there && z.writes(): // what is wrong is that it replaced that
		return l.rivals(z, ops), true
	case there:
		return g, false
	}
	var names []string
	for _, v := range could {
		names = append(names, l.saw(v))
	}
	only := strings.Join(names, " or ")
	if z.Blind {
		return guilt{
			"cas refused a match",
			fmt.Sprintf("%s was rejected, but the key must have held the expected value, %s", l.who(z), only),
		}, true
	}
	g = guilt{"not linearizable", fmt.Sprintf("%s found %s, but the only possible value was %s", l.who(z),
		l.saw(z.Result), only)}
	switch {
	case read(z.Result, math.MinInt64) != OK:
	case z.writes():
		g.label = "lost update"
	default:
		g.label = labelStale
	}
	return g, true
}

// rivals tells of a swap that may have found what it says, but not have replaced it: others found
// the same and replaced it, too.
func (l *limit) rivals(z *op, ops []op) guilt {
	g := guilt{label: "lost update"}
	who := []string{}
	for i := range ops {
		if o := &ops[i]; o.Kind == history.CAS && o.completed() && o.Swapped && equal(o.Result, z.Result) {
			who = append(who, l.who(o))
		}
	}
	if n := len(who); n > 1 && n <= maxListed {
		g.text = fmt.Sprintf("%s and %s each found %s and replaced it, but the key cannot have held it for all of them", strings.Join(who[:n-1], ", "), who[n-1], l.saw(z.Result))
	}
	return g
}

// states returns all states that there may be, or more than maxInstead of them: the one at the
// start, and what was written. Appends make too many.
func states(init *string, ops []op) []*string {
	out := []*string{init}
	for i := range ops {
		o := &ops[i]
		switch {
		case o.Kind == history.Append:
			return nil
		case len(out) > maxInstead:
			return out
		}
		if o.writes() && !slices.ContainsFunc(out, func(v *string) bool { return equal(v, o.Value) }) {
			out = append(out, o.Value)
		}
	}
	return out
}

// maxListed is how many operations a sentence lists.
const maxListed = 8

// listed says that no order of these operations explains what was found. Who made it so comes
// first, and is enough if they are many.
func (l *limit) listed(key string, init *string, g guilt, ops []op) string {
	if key != "" {
		key += ": "
	}
	if g.text != "" && len(ops) > maxListed {
		return key + g.text
	}
	if at := slices.IndexFunc(ops, func(o op) bool { return o.Client < 0 }); at >= 0 {
		init, ops = ops[at].Value, slices.Delete(slices.Clone(ops), at, at+1)
	}
	var lines []string
	for i := range ops[:min(len(ops), maxListed)] {
		lines = append(lines, l.tell(&ops[i]))
	}
	if more := len(ops) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	if g.text != "" {
		key += g.text + ": "
	}
	return key + fmt.Sprintf("starting from %s, no order of these operations explains their results: %s", l.saw(init),
		strings.Join(lines, "; "))
}
