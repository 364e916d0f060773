package scenarios

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"brownout/internal/analysis/expect"
	"brownout/internal/nearest"
	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/internal/sys/cgroup"
)

// A problem is a mistake in what a scenario means, at a path of it.
type problem struct {
	path      string
	msg, hint string
	remedies  []remedy // of a fault; those that work replace the hint
	start     int      // characters into the value, for a mistake inside a sentence
	width     int      // 0: all of the value
	needs     []string // paths that must be sound for the problem to be one
}

func problemAt(path string, err error, needs ...string) problem {
	switch e := err.(type) {
	case *hinted:
		return problem{path: path, msg: e.msg, hint: e.hint, needs: needs}
	case *selector.Error:
		return problem{path: path, msg: e.Msg, hint: e.Hint, needs: needs}
	}
	return problem{path: path, msg: err.Error(), needs: needs}
}

var validName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,63}$`) })

// check returns everything that is wrong with a scenario that has its defaults; see [Scenario.problems].
func (s *Scenario) check() (out []problem) {
	if !validName().MatchString(s.Name) {
		out = append(out, problem{path: "name", msg: fmt.Sprintf("name %q; want a-z, 0-9, ., _ and -, at most 64", s.Name), hint: "it names directories and files"})
	}
	out = append(out, s.Target.problems()...)
	out = append(out, s.abilities()...)
	out = append(out, s.checkPlain()...)
	out = append(out, networkProblems(s.Network)...)
	out = append(out, s.Workload.problems(s.Target.Nodes)...)
	out = append(out, s.Timeline.problems(s.Target.extent())...)
	for i, f := range s.Timeline.Faults {
		for _, p := range f.checkSettings(s.Target.Config) {
			p.path = fmt.Sprintf("timeline.faults[%d].%s", i, p.path)
			out = append(out, p)
		}
	}
	out = append(out, s.fixProblems()...)
	for i, e := range s.Expect {
		out = append(out, s.checkSentence(fmt.Sprintf("expect[%d]", i), e.Text)...)
	}
	return out
}

func checkTimes(path string, d, most time.Duration) []problem {
	switch {
	case d < 0:
		return []problem{{path: path, msg: fmt.Sprintf("%v is negative", d)}}
	case d > most:
		return []problem{{path: path, msg: fmt.Sprintf("%s is more than %s", quantity.Duration(d), quantity.Duration(most))}}
	}
	return nil
}

func (w *Workload) problems(nodes int) (out []problem) {
	add := func(path, format string, a ...any) {
		out = append(out, problem{path: "workload." + path, msg: fmt.Sprintf(format, a...)})
	}
	if w.Keys.Count < 1 || w.Keys.Count > maxKeys {
		add("keys.count", "%d keys; 1 to %s", w.Keys.Count, quantity.Count(maxKeys))
	}
	if !slices.Contains([]string{"uniform", "zipf", "sequential"}, w.Keys.Dist) || w.Keys.Dist == "zipf" && !(w.Keys.Zipf > 0 && w.Keys.Zipf <= 10) {
		add("keys.dist", "dist %s with exponent %v; want uniform, sequential, or zipf above 0 and up to 10", w.Keys.Dist, w.Keys.Zipf)
	}
	if w.Value < 1 || w.Value > maxValue {
		add("value", "a value of %d bytes; 1B to %s", w.Value, quantity.Size(maxValue))
	}
	var sum float64
	for i, m := range w.Mix {
		if !slices.Contains(opKinds, m.Kind) || !(m.P >= 0 && m.P <= 1) {
			add("mix", "share %v of %q; want shares from 0 to 1 of %s", m.P, m.Kind, strings.Join(opKinds, ", "))
		} else if slices.ContainsFunc(w.Mix[:i], func(o plan.Share) bool { return o.Kind == m.Kind }) {
			add("mix", "%s twice", m.Kind)
		}
		sum += m.P
	}
	if !(math.Abs(sum-1) <= 1e-9) {
		out = append(out, problem{path: "workload.mix", msg: fmt.Sprintf("the shares sum to %s, not 100%%", quantity.Percent(math.Round(sum*1e11)/1e9)), needs: []string{"workload.mix"}})
	}
	l := w.Load
	set := 0
	for _, given := range []bool{l.Rate != 0, l.OfMax != 0, l.Closed} {
		if given {
			set++
		}
	}
	switch {
	case set > 1:
		add("load", "a closed load has no rate: each client sends its next request as soon as it has an answer")
	case !(l.Rate >= 0 && l.Rate <= maxRate):
		add("load.rate", "%s is not in 0/s..%s", quantity.PerSecond(l.Rate), quantity.PerSecond(maxRate))
	case !(l.OfMax >= 0 && l.OfMax <= 100):
		add("load.rate", "%s of max is more than there is", quantity.Percent(l.OfMax))
	}
	if l.Clients < 1 || l.Clients > maxClients {
		add("load.clients", "%d clients; 1 to %d", l.Clients, maxClients)
	}
	if words := []string{"leader", "any", "nearest"}; !slices.Contains(words, w.Endpoints) {
		if _, ok := selector.Number(w.Endpoints); !ok {
			out = append(out, problem{path: "workload.endpoints", msg: fmt.Sprintf("%q is none of %s, n1", w.Endpoints, strings.Join(words, ", ")), hint: nearest.Hint(strings.ToLower(w.Endpoints), words)})
		} else if err := (selector.Cluster{Nodes: nodes}).CheckNode(w.Endpoints); err != nil {
			out = append(out, problem{path: "workload.endpoints", msg: err.Error(), needs: []string{"target.nodes"}})
		}
	}
	if w.Timeout < time.Millisecond || w.Timeout > 10*time.Minute {
		add("timeout", "%v is not in 1ms..10m", w.Timeout)
	}
	if w.Retries < 0 || w.Retries > maxRetries {
		add("retries", "%d retries; 0 to %d", w.Retries, maxRetries)
	}
	if w.Backoff < 0 || w.Backoff > time.Minute {
		add("backoff", "%v is not in 0s..1m", w.Backoff)
	}
	return out
}

func (t *Timeline) problems(in selector.Cluster) (out []problem) {
	for _, p := range []struct {
		name string
		d    time.Duration
	}{{"warmup", t.Warmup}, {"baseline", t.Baseline}, {"recovery", t.Recovery}} {
		out = append(out, checkTimes("timeline."+p.name, p.d, longestRun)...)
	}
	if t.Warmup+t.Baseline+t.Recovery <= 0 && len(t.Faults) == 0 {
		out = append(out, problem{path: "timeline", msg: "the timeline is empty, so nothing would be measured: set timeline.baseline or add faults", hint: "add baseline: 6s", needs: []string{"timeline"}})
	}
	if len(t.Faults) > maxFaults {
		out = append(out, problem{path: "timeline.faults", msg: fmt.Sprintf("%d faults; at most %d", len(t.Faults), maxFaults)})
	}
	out = append(out, t.checkDisks()...)
	for i := range t.Faults {
		path := "timeline.faults[" + strconv.Itoa(i) + "]"
		for _, p := range t.Faults[i].problems(in, true) {
			p.path = join(path, p.path)
			for j, n := range p.needs {
				if !slices.Contains(inExtent, n) {
					p.needs[j] = join(path, n)
				}
			}
			p.path = strings.TrimSuffix(p.path, ".")
			out = append(out, p)
		}
	}
	return out
}

// problems returns what is wrong with a fault, by paths below it. A fault of a
// scenario must end; one put on a live cluster may last until it is removed.
func (f *Fault) problems(in selector.Cluster, mustEnd bool) (out []problem) {
	k, ok := plan.KindNamed(f.Kind)
	if !ok {
		return []problem{{path: "", msg: fmt.Sprintf("unknown fault %q", f.Kind), hint: nearest.Hint(f.Kind, kindNames())}}
	}
	out = append(out, checkTimes("at", f.At, longestRun)...)
	out = append(out, checkTimes("for", f.For, longestRun)...)
	out = append(out, f.checkParams(k)...)
	out = append(out, f.checkDuration(k, mustEnd)...)
	out = append(out, f.checkProfile(k)...)
	out = append(out, f.checkNet()...)
	out = append(out, f.checkQuota()...)
	out = append(out, f.checkDose()...)
	if names := plan.Providers[f.Kind]; f.Provider != "" && !slices.Contains(names, f.Provider) {
		out = append(out, problem{path: join(k.Name, "provider"), msg: fmt.Sprintf("%[1]s has no provider %[2]q; its providers are %[3]s", k.Name, f.Provider, strings.Join(names, ", "))})
	}
	if r := plan.Cannot(f.Kind, f.Provider, f.Params); r != nil {
		path, needs := join(k.Name, r.Param), []string(nil)
		if p, _ := param(k, r.Param); !f.Params.Has(p.Key()) { // its default is meant
			path, needs = join(k.Name, "provider"), []string{k.Name}
		}
		out = append(out, problem{
			path: path, msg: fmt.Sprintf("%s cannot give this %s: %s", f.Provider, k.Name, r.Why),
			remedies: anyOf(strings.Split(r.Cure, ", or ")...), needs: needs,
		})
	}
	return append(out, f.checkWhere(k, in)...)
}

// checkParams checks what a file's decoder has checked already, for literals.
func (f *Fault) checkParams(k plan.Kind) (out []problem) {
	known := map[string]bool{}
	for _, p := range k.Params {
		known[p.Key()] = true
		path := join(k.Name, p.Name)
		v, ok := f.Params[p.Key()]
		switch {
		case !ok && p.Required:
			out = append(out, problem{path: path, msg: fmt.Sprintf("%s has no %s", k.Name, p.Name)})
		case ok && len(p.Words) > 0 && !slices.Contains(p.Words, f.Params.String(p.Name)):
			out = append(out, problem{path: path, msg: fmt.Sprintf("%v is none of %s", v, strings.Join(p.Words, ", "))})
		case ok && p.Type != plan.Flag && p.Type != plan.Word:
			if err := outside(p, v); err != nil {
				out = append(out, problem{path: path, msg: err.Error()})
			}
		}
	}
	has := func(name string) bool {
		p, _ := param(k, name)
		return f.Params.Has(p.Key())
	}
	for _, p := range k.Params {
		path := join(k.Name, p.Name)
		switch {
		case !has(p.Name):
		case p.With != nil && !slices.ContainsFunc(p.With, has):
			out = append(out, problem{path: path, msg: fmt.Sprintf("%s says nothing without %s", p.Name, strings.Join(p.With, " or "))})
		case p.Needs != "" && !has(p.Needs):
			out = append(out, problem{path: path, msg: fmt.Sprintf("%s needs %s beside it", p.Name, p.Needs), needs: []string{k.Name}})
		}
	}
	var given []string
	for _, name := range k.OneOf {
		if p, _ := param(k, name); f.Params.Has(p.Key()) {
			given = append(given, name)
		}
	}
	switch {
	case len(k.OneOf) > 0 && len(given) == 0:
		out = append(out, problem{path: k.Name, msg: fmt.Sprintf("%s has none of %s", k.Name, strings.Join(k.OneOf, ", ")), hint: "write one of them", needs: []string{k.Name}})
	case len(k.AnyOf) > 0 && !slices.ContainsFunc(k.AnyOf, func(name string) bool { p, _ := param(k, name); return f.Params.Has(p.Key()) }):
		out = append(out, problem{path: k.Name, msg: fmt.Sprintf("%s has none of %s", k.Name, strings.Join(k.AnyOf, ", ")), hint: "write one or more of them", needs: []string{k.Name}})
	case len(given) > 1:
		out = append(out, problem{path: join(k.Name, given[1]), msg: fmt.Sprintf("%s and %s exclude each other; remove one", given[1], given[0])})
	}
	for _, name := range f.Params.Names() {
		if !known[name] {
			out = append(out, problem{path: k.Name, msg: fmt.Sprintf("%s has no parameter %q", k.Name, name)})
		}
	}
	return out
}

// checkQuota checks that the kernel takes the quota of a cpu.quota.
func (f *Fault) checkQuota() []problem {
	percent := f.Params.Float("percent")
	if f.Kind != "cpu.quota" || percent <= 0 {
		return nil
	}
	period := f.Params.Duration("period")
	if period <= 0 {
		period = cgroup.DefaultPeriod
	}
	if period < cgroup.MinPeriod || period > cgroup.MaxPeriod {
		return nil // its bounds are told
	}
	q, err := cgroup.QuotaFor(percent, period)
	if err != nil {
		return []problem{{path: join(f.Kind, "percent"), msg: err.Error()}}
	}
	if burst := f.Params.Duration("burst"); burst > q.Quota {
		return []problem{{path: join(f.Kind, "burst"), msg: fmt.Sprintf("a burst of %v is more than %v, the quota of one period; the kernel allows no more", burst, q.Quota)}}
	}
	return nil
}

// checkNet checks what parameters of network faults mean together.
func (f *Fault) checkNet() (out []problem) {
	bad := func(name, format string, args ...any) {
		out = append(out, problem{path: join(f.Kind, name), msg: fmt.Sprintf(format, args...)})
	}
	offer := func(r ...remedy) { out[len(out)-1].remedies = r }
	p := f.Params
	if add := p.Duration("add"); (f.Kind == "net.delay" || f.Kind == "net.reorder") && f.For > 0 && add >= f.For {
		bad("add", "packets delayed by %s arrive after the fault has ended (for: %s), so its effect could not be measured", quantity.Duration(add), quantity.Duration(f.For))
		offer(lasting(add + time.Second))
	}
	switch f.Kind {
	case "net.loss":
		percent, burst := p.Float("percent"), p.Float("burst")
		if burst > 0 && percent < 100 && percent/(100-percent) > burst {
			bad("burst", "with bursts of %g on average, no loss of %g %% is possible", burst, percent)
			offer(anyOf(fmt.Sprintf("burst: %.0f", math.Ceil(percent/(100-percent))), "no burst")...)
		}
		if p.Has("to_bad") && p.Float("to_bad") > 0 && p.Has("bad") && p.Float("bad") == 0 && p.Float("good") == 0 {
			bad("bad", "nothing is lost in either state")
		}
	case "net.rate":
		if p.Has("queue_bytes") && p.Has("queue_time_ns") {
			bad("queue_time", "queue_time and queue exclude each other: both set the size of the queue; remove one")
		}
		if limit := p.Float("limit_bits_per_s"); p.Has("queue_time_ns") && limit > 0 {
			if room := p.Duration("queue_time").Seconds() * limit / 8; room < 1514 {
				bad("queue_time", "in %s the link sends %.0f bytes, less than one packet of 1514",
					quantity.Duration(p.Duration("queue_time")), room)
				offer(remedy{setTo("queue_time", time.Duration(math.Ceil(1514*8*1000/limit))*time.Millisecond)})
			}
		}
	}
	return out
}

// length is how long a fault lasts; 0 if nothing says so.
func (f *Fault) length() time.Duration {
	switch {
	case f.For != 0:
		return f.For
	case f.Params.Has("length_ns"):
		return f.Params.Duration("length")
	}
	return f.Params.Duration("restart")
}

func (f *Fault) checkDuration(k plan.Kind, mustEnd bool) (out []problem) {
	length, every, restart := f.Params.Duration("length"), f.Params.Duration("every"), f.Params.Duration("restart")
	_, hasLength := param(k, "length")
	_, hasRestart := param(k, "restart")
	switch {
	case f.For == 0 && (!k.Instant || every != 0) && mustEnd:
		out = append(out, problem{
			path: "for", msg: fmt.Sprintf("%s does not end by itself: for is missing", k.Name),
			remedies: []remedy{lasting(10 * time.Second)}, needs: []string{"for", join(k.Name, "every")},
		})
	case f.length() == 0 && mustEnd && hasRestart:
		out = append(out, problem{
			path:     k.Name,
			msg:      fmt.Sprintf("%s does not end: nothing says when the node comes back", k.Name),
			remedies: anyOf("restart: 3s", "for: 10s"), needs: []string{k.Name, "for"},
		})
	case hasLength && f.For != 0 && f.For < length:
		out = append(out, problem{path: "for", msg: fmt.Sprintf("for %s ends before a pause of %s does",
			quantity.Duration(f.For), quantity.Duration(length)), remedies: []remedy{lasting(length)}})
	case hasLength && every != 0 && every <= length:
		out = append(out, problem{
			path: join(k.Name, "every"),
			msg: fmt.Sprintf("a pause of %s every %s would never end", quantity.Duration(length),
				quantity.Duration(every)), remedies: anyOf(setTo("every", 2*length), "no every"),
		})
	case f.Params.String("dist") == "pareto" && every != 0 && every < 2*length: // they last 1.9 times their median on average
		out = append(out, problem{
			path: join(k.Name, "every"),
			msg:  fmt.Sprintf("heavy-tailed pauses with a median of %s last nearly twice as long on average, which is too long for one every %s", quantity.Duration(length), quantity.Duration(every)), remedies: anyOf(setTo("every", 2*length)),
		})
	case f.For != 0 && every >= f.For:
		out = append(out, problem{
			path: join(k.Name, "every"),
			msg: fmt.Sprintf("the fault ends after %s, before a second round could begin (every: %s)",
				quantity.Duration(f.For), quantity.Duration(every)), remedies: []remedy{lasting(2 * every), {"no every"}},
		})
	case restart != 0 && f.For != 0 && f.For < restart:
		out = append(out, problem{path: "for", msg: fmt.Sprintf("for %s ends before the restart after %s",
			quantity.Duration(f.For), quantity.Duration(restart)), remedies: []remedy{lasting(restart)}})
	}
	return out
}

func (f *Fault) checkWhere(k plan.Kind, in selector.Cluster) (out []problem) {
	at := func(name string, err error) {
		if err != nil {
			out = append(out, problemAt(join(k.Name, name), err, inExtent...))
		}
	}
	if k.Where == plan.OnNodes {
		if f.On == "" {
			out = append(out, problem{
				path: join(k.Name, "on"), msg: k.Name + " has no on",
				remedies: []remedy{{"on: leader", "on: n1"}},
			})
		} else {
			at("on", selector.Parse(f.On).Check(in))
		}
		if f.From+f.To+f.Split+f.Plane != "" {
			out = append(out, problem{path: k.Name, msg: k.Name + " has no from, to, split or plane"})
		}
	} else {
		for _, p := range f.checkLinks(k, in) {
			p.path = strings.TrimSuffix(join(k.Name, p.path), ".")
			out = append(out, p)
		}
	}
	if f.Follow != "" && f.Follow != "role" {
		out = append(out, problem{path: join(k.Name, "follow"), msg: fmt.Sprintf("follow %q; the only word is role", f.Follow)})
	} else if f.Follow != "" && !f.mayNameRole() {
		out = append(out, problem{path: join(k.Name, "follow"), msg: "follow: role, but no selector names a role"})
	}
	return out
}

// mayNameRole reports whether a selector depends on who has which role. One with a
// mistake might.
func (f *Fault) mayNameRole() bool {
	return slices.ContainsFunc([]string{f.On, f.From, f.To, f.Split, f.Params.String("isolate"), f.Params.String("bridge")}, func(words string) bool {
		return slices.ContainsFunc(selector.ParseSplit(words).Words(), func(w selector.Word) bool {
			return w.Kind == selector.Role || w.Kind == selector.Unknown && w.Text != ""
		})
	})
}

// checkLinks checks from, to, split and plane; paths are below the kind.
func (f *Fault) checkLinks(k plan.Kind, in selector.Cluster) (out []problem) {
	if f.On != "" {
		out = append(out, problem{path: "", msg: k.Name + " has no on", hint: "write from: and to:"})
	}
	if !slices.Contains([]string{"", "peer", "client", "both"}, f.Plane) {
		out = append(out, problem{path: "plane", msg: fmt.Sprintf("%q is none of peer, client, both", f.Plane)})
	}
	isolate, bridge := f.Params.String("isolate"), f.Params.String("bridge")
	if k.Where == plan.Cut && isolate+bridge != "" {
		return append(out, f.checkShape(isolate, bridge, in)...)
	}
	if f.Split != "" {
		if k.Where != plan.Cut {
			return append(out, problem{path: "", msg: k.Name + " has no split"})
		}
		if f.From+f.To != "" {
			out = append(out, problem{path: "split", msg: "split and from or to exclude each other: split names both sides; remove one"})
		}
		if err := selector.ParseSplit(f.Split).Check(in); err != nil {
			out = append(out, problemAt("split", err, inExtent...))
		}
		return out
	}
	if f.From+f.To == "" {
		remedies := []remedy{
			{"from: leader, to: followers", "from: n1, to: n2", "from: client, to: n1"}, {"from: every pair"},
		}
		if k.Where == plan.Cut {
			remedies = []remedy{{`split: "minority | majority"`}, remedies[0]}
		}
		return append(out, problem{
			msg: k.Name + " does not say which links are meant", remedies: remedies,
			needs: []string{k.Name},
		})
	}
	senders, receivers := selector.Parse(f.From), selector.Parse(f.To)
	for _, side := range []struct {
		name string
		selector.Selector
	}{{"from", senders}, {"to", receivers}} {
		if side.Text == "" {
			continue
		}
		if err := side.Check(in, selector.Client, selector.EveryPair); err != nil {
			out = append(out, problemAt(side.name, err, inExtent...))
		} else if side.Has(selector.Client) && !side.Is(selector.Client) {
			out = append(out, problem{path: side.name, msg: "client stands alone in from and to"})
		}
	}
	from, to := senders.Sole(in.Nodes), receivers.Sole(in.Nodes)
	switch {
	case f.Plane == "client" && (f.From == "" || from.Name == selector.Client) && (f.To == "" || to.Name == selector.Client):
		path := "to"
		if f.To == "" {
			path = "from"
		}
		out = append(out, problem{path: path, msg: "there is no link from client to client", hint: "name the nodes: client is the other end on this plane"})
	case f.Plane == "client": // from says who sends to the clients, to whom they send to: both may be the same
	case from.Text == "" || from != to:
	case from.Kind == selector.Fixed: // client, cache
		out = append(out, problem{path: "to", msg: fmt.Sprintf("there is no link from %s to %[1]s", from.Name)})
	case from.Kind == selector.Role:
		out = append(out, problem{path: "to", msg: fmt.Sprintf("there is one %s, and no link from it to itself", from.Name), needs: []string{"target.nodes"}})
	default:
		out = append(out, problem{path: "to", msg: fmt.Sprintf("there is no link from %s to itself", from.Name)})
	}
	beside := func(w selector.Word) bool { return w.Name == selector.Client || w.Name == selector.Cache }
	if in.Nodes == 1 && !beside(from) && !beside(to) && (f.Plane == "" || f.Plane == "peer") && out == nil {
		out = append(out, problem{path: "", msg: "one node has no links to others", hint: "plane: client, or more nodes", needs: []string{"target.nodes"}})
	}
	return out
}

// checkShape checks the words for shapes of a partition.
func (f *Fault) checkShape(isolate, bridge string, in selector.Cluster) (out []problem) {
	shape, words := "isolate", isolate
	if isolate == "" {
		shape, words = "bridge", bridge
	}
	switch {
	case isolate != "" && f.Split != "":
		out = append(out, problem{path: "isolate", msg: "isolate and split exclude each other: each names both sides; remove one"})
	case f.From+f.To != "":
		out = append(out, problem{path: shape, msg: shape + " and from or to exclude each other: each names both sides; remove one"})
	}
	withClient := bridge == "" && (f.Plane == "client" || f.Plane == "both") // the other side, if nobody else is
	for _, s := range []struct{ name, words string }{{"isolate", isolate}, {"bridge", bridge}} {
		if s.words == "" {
			continue
		}
		words := selector.Parse(s.words)
		if err := words.Check(in); err != nil {
			out = append(out, problemAt(s.name, err, inExtent...))
		} else if words.Is(selector.All) && !withClient {
			out = append(out, problem{path: s.name, msg: s.name + ": all leaves no node on the other side"})
		}
	}
	groups := 1 // of those who are left
	switch {
	case bridge != "":
		groups = 2
	case withClient:
		groups = 0
	}
	if out == nil && in.Nodes-selector.Parse(words).Least(in.Nodes) < groups {
		out = append(out, problem{path: shape, msg: fmt.Sprintf("%s: %s of %d nodes leaves no two groups", shape, words, in.Nodes), hint: "more nodes", needs: []string{"target.nodes"}})
	}
	if f.Split != "" {
		if err := selector.ParseSplit(f.Split).Check(in); err != nil {
			out = append(out, problemAt("split", err, inExtent...))
		}
	}
	return out
}

// checkSentence says what is wrong with one sentence of expect in this scenario.
func (s *Scenario) checkSentence(path, text string) []problem {
	sentence, err := expect.Parse(text)
	if e, ok := err.(*expect.Error); ok {
		return []problem{{path: path, msg: e.Msg, hint: e.Hint, start: e.Start, width: e.Width}}
	}
	var out []problem
	within := func(word, msg, hint string, needs ...string) {
		at, width := strings.Index(text, word), len(word)
		if word == "" || at < 0 {
			at, width = 0, 0
		}
		at = utf8.RuneCountInString(text[:at])
		out = append(out, problem{path: path, msg: msg, hint: hint, start: at, width: width, needs: needs})
	}
	if f := sentence.Fault(); f != "" && !s.hasFault(f) {
		within(f, fmt.Sprintf("there is no %s in this timeline", f), s.faultHint(), "timeline.faults")
	} else if sentence.NeedsFault() && f == "" && len(s.Timeline.Faults) == 0 && sentence.Period.Name == "" {
		within("", "this expectation is about the time during faults, and the timeline has no fault",
			s.Timeline.periodsHint(), "timeline.faults")
	}
	if why := settled(sentence); why != "" && err == nil {
		within("", why, "")
	}
	if sentence.NeedsBaseline() && s.Timeline.Baseline == 0 {
		within("", "this expectation compares with the baseline, and timeline.baseline is 0s", "", "timeline.baseline")
	}
	if sentence.Period.Name == "fixed" && len(s.Timeline.Fixes) == 0 {
		within("fixed", "the timeline has no fixes", "", "timeline.fixes")
	}
	if sentence.Reference() == "fault" && len(s.Timeline.Faults) == 0 {
		within("", "this expectation compares with the time of faults, and the timeline has no fault", "", "timeline.faults")
	}
	if sentence.Period.Name == "recovery" && s.Timeline.Recovery == 0 {
		within("recovery", "timeline.recovery is 0s", "", "timeline.recovery")
	}
	if sentence.Period.Name == "warmup" && s.Timeline.Warmup == 0 {
		within("warmup", "timeline.warmup is 0s", "", "timeline.warmup")
	}
	if sentence.Metric.Name == "time_to_recover" && s.Timeline.Recovery == 0 {
		within("", "timeline.recovery is 0s: there is no time to recover in", "", "timeline.recovery")
	}
	if op := sentence.Metric.Op; op != "" && op != "all" && !slices.ContainsFunc(s.Workload.Mix, func(m plan.Share) bool { return m.Kind == op && m.P > 0 }) {
		within("("+op, fmt.Sprintf("the workload has no %s", op), "", "workload.mix")
	}
	if shard := sentence.Metric.Shard; shard != "" {
		if err := s.Target.extent().CheckShard(shard); err != nil {
			p := problemAt("", err)
			within("shard "+shard, p.msg, p.hint, "target.config.shards")
		}
	}
	if err := s.Target.extent().CheckNode(sentence.At); err != nil {
		within(sentence.At, err.Error(), "", "target.nodes")
	}
	return out
}

// periodsHint names the periods of a timeline without faults that an expectation can be about.
func (t Timeline) periodsHint() string {
	var periods []string
	if t.Baseline > 0 {
		periods = append(periods, "in baseline")
	}
	if t.Recovery > 0 {
		periods = append(periods, "in recovery")
	}
	return "write " + strings.TrimPrefix(strings.Join(periods, ", ")+" or in run", " or ")
}

// settled says why a comparison has one outcome, whatever is measured; "" if it has not.
func settled(s expect.Sentence) string {
	l := s.Limit
	if s.Check != expect.Compare {
		return ""
	}
	none := l.Value == 0 && l.Time == 0 && l.Ratio.Value == 0
	switch {
	case l.Form == expect.Ratio && l.Of == "" && s.Period == expect.Period{Place: expect.InPhase, Name: "baseline"}:
		return "it compares the baseline with itself"
	case l.Of == "fault" && s.Period == expect.Period{}:
		return "it compares the phase fault with itself"
	case none && s.Cmp == "<":
		return "nothing is less than " + l.String()
	case none && s.Cmp == ">=":
		return "it says nothing: all is " + l.String() + " or more"
	case l.Form == expect.Percent && (l.Value > 100 || l.Value == 100 && s.Cmp == ">"):
		return "no share is more than 100%"
	case l.Form == expect.Percent && l.Value == 100 && s.Cmp == "<=":
		return "it says nothing: all shares are 100% or less"
	}
	return ""
}

// hasFault reports whether a sentence's kind or id is in the timeline.
func (s *Scenario) hasFault(name string) bool {
	for i, f := range s.Timeline.Faults {
		if f.Kind == name || faultID(i) == name {
			return true
		}
	}
	return false
}

func (s *Scenario) faultHint() string {
	var words []string
	for i, f := range s.Timeline.Faults {
		words = append(words, faultID(i)+" "+f.Kind)
	}
	if words == nil {
		return "the timeline has no faults"
	}
	return "it has " + strings.Join(words, ", ")
}

// faultID is the name of the fault at an index.
func faultID(i int) string { return "f" + strconv.Itoa(i+1) }
