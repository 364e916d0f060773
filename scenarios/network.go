package scenarios

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/selector"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// networkSpec returns the spec that decodes the baseline network settings, which apply without any fault. They are
// written either as the name of a preset, such as wan, or as a mapping.
func networkSpec(n *plan.Network) *spec.Spec {
	var names, docs []string
	for _, p := range plan.NetworkProfiles {
		names = append(names, p.Name)
		docs = append(docs, "`"+p.Name+"` resembles "+p.Doc)
	}
	profile := func() *spec.Spec {
		return spec.Text("the name of a typical network, which supplies the defaults for `delay` and "+
			"`jitter`. "+strings.Join(docs, ". "), names[0], &n.Profile, names...)
	}
	sp := profile()
	sp.Doc = "the latency and bandwidth that the links have throughout the run, even without a fault. By " +
		"default, brownout neither delays nor limits them"
	latency := &latencyDecoder{delay: &n.Delay, jitter: &n.Jitter}
	sp.AfterDecode = func() (string, error) {
		latency.keepZeros(n)
		return "", nil
	}
	sp.Fields = []spec.Field{
		spec.Optional("profile", profile()),
		spec.Optional("delay", latency.delaySpec("the one-way latency of every link. A value such as `5ms ± 1ms` "+
			"sets `jitter` too", "200us", 1)),
		spec.Optional("jitter", latency.jitterSpec("the amount by which the latency of every link varies at random. "+
			"Packets still arrive in order", "20us")),
		spec.Optional("limit", spec.Parsed("the bandwidth of every link", "100Mbit/s", spec.BitRatePattern, &n.Rate,
			quantity.ParseBitRate)),
		spec.Optional("queue", spec.Size("the size of the queue in which packets wait when a link is at its bandwidth "+
			"`limit`. When the queue is full, new packets are dropped",
			"256KiB", &n.Queue, quantity.ParseSize)),
		spec.Optional("congestion", &spec.Spec{
			Doc: "the TCP congestion control algorithm on every link (default cubic, or reno if the kernel lacks " +
				"cubic)",
			Scalar: &spec.Scalar{
				Example: "cubic", Pattern: congestionNamePattern, Normalize: strings.ToLower,
				Set: func(t string) error {
					if !congestionNameRegexp().MatchString(t) {
						return fmt.Errorf("%q is not the name of a congestion control algorithm, such as cubic", t)
					}
					n.Congestion = t
					return nil
				},
			},
		}),
		spec.Optional("mtu", spec.Int("the size of the largest packet on the links, in bytes (default 1500)", "1500",
			"MTU %d", minMTU, maxMTU, func(v int) { n.MTU = v })),
		spec.Optional("regions", regionsSpec(n)),
		spec.Optional("delays", linkDelaysSpec(n)),
	}
	sp.FindField("limit").Spec.Scalar.Normalize = quantity.AsBitRate
	return sp
}

// ensureTopology returns the network's topology, and creates it on first use.
func ensureTopology(n *plan.Network) *plan.Topology {
	if n.Topology == nil {
		n.Topology = &plan.Topology{Regions: map[string][]string{}}
	}
	return n.Topology
}

// namesSpec returns a spec that decodes one name or a list of names, and passes the names to set.
func namesSpec(doc, example string, set func([]string)) *spec.Spec {
	return &spec.Spec{
		Doc: doc,
		Scalar: &spec.Scalar{Example: example, Separators: []string{","}, Set: func(t string) error {
			names := strings.Fields(strings.ReplaceAll(spec.NormalizeSelector(t), ",", " "))
			if len(names) == 0 {
				return errors.New("the value is empty")
			}
			set(names)
			return nil
		}},
	}
}

// regionsSpec returns the spec that decodes network.regions, which maps each region's name to its members.
func regionsSpec(n *plan.Network) *spec.Spec {
	return &spec.Spec{
		Doc: "assigns nodes to named regions, as in `{east: [n1, n2], west: n3}`. You can use a region's name " +
			"in `network.delays`, and to select its nodes in a fault",
		SpecForKey: func(name string) *spec.Spec {
			return namesSpec("nodes, groups, and client for the load", "n1, n2, client",
				func(names []string) { ensureTopology(n).Regions[name] = names })
		},
	}
}

// linkDelaysSpec returns the spec that decodes network.delays, which lists the latencies of individual links.
func linkDelaysSpec(n *plan.Network) *spec.Spec {
	const doc = "latencies for particular links, which replace `network.delay` and `network.jitter` there. If " +
		"several entries match a link, the last one applies"
	return &spec.Spec{Doc: doc, MaxItems: maxLinkDelays, ItemSpec: func(int) *spec.Spec {
		top := ensureTopology(n)
		top.Delays = append(top.Delays, plan.LinkDelay{})
		d := &top.Delays[len(top.Delays)-1]
		latency := &latencyDecoder{delay: &d.Delay, jitter: &d.Jitter}
		return &spec.Spec{
			Doc: "a link delay", OneOf: []string{"delay", "rtt"}, OneOfNoun: "latency",
			Fields: []spec.Field{
				spec.Optional("between", namesSpec("a list of nodes, groups or regions. The entry applies to the "+
					"links between any two of them, in both directions. If you give only one name, it applies to the "+
					"links among that group's or region's own nodes", "east, west", func(v []string) {
					d.Between = v
				})),
				spec.Optional("from", namesSpec("the sending nodes, if the entry is to apply in only one direction",
					"n1", func(v []string) { d.From = v })),
				spec.Optional("to", namesSpec("the receiving nodes, if the entry is to apply in only one direction",
					"n2", func(v []string) { d.To = v })),
				spec.Optional("delay", latency.delaySpec("the one-way latency of the selected links. A value such as "+
					"`30ms ± 1ms` sets `jitter` too", "30ms", 1)),
				spec.Optional("rtt", latency.delaySpec("the round-trip time of the selected links, as an alternative "+
					"to `delay`. Each direction gets half of it, and half of any variation that you write after ±",
					"60ms", 2)),
				spec.Optional("jitter", latency.jitterSpec("the amount by which the one-way latency of the selected "+
					"links varies at random", "1ms")),
			},
		}
	}}
}

const (
	// maxLinkDelays allows one entry of network.delays for each directed link among the nodes and the client.
	maxLinkDelays = (maxNodes + 1) * maxNodes

	congestionNamePattern                = `^[A-Za-z0-9_-]{1,15}$`
	minMTU, maxMTU                       = 1280, 9000
	defaultMTU                           = 1500
	minLinkBitsPerSec, maxLinkBitsPerSec = 8_000, 100_000_000_000
	minQueueBytes                        = 3000
	maxQueueBytes                        = 64 << 20
)

var congestionNameRegexp = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(congestionNamePattern) })

// validateNetwork validates the baseline network settings, which apply without any fault.
func validateNetwork(n plan.Network) (out []spec.Problem) {
	add := func(field, format string, a ...any) {
		out = append(out, spec.Problem{Path: "network." + field, Msg: fmt.Sprintf(format, a...)})
	}
	out = append(out, checkTimeRange("network.delay", n.Delay, time.Minute)...)
	out = append(out, checkTimeRange("network.jitter", n.Jitter, time.Minute)...)
	if n.Jitter > n.Delay && n.Delay >= 0 {
		add("jitter", "%s is more than the delay of %s, which would mean negative delays", quantity.Duration(n.Jitter),
			quantity.Duration(n.Delay))
		out[len(out)-1].Hint = "write " + plan.DurationField("jitter", n.Delay)
		if n.Jitter <= time.Minute {
			out[len(out)-1].Hint += ", or " + plan.DurationField("delay", n.Jitter)
		}
	}
	if n.Rate != 0 && (n.Rate < minLinkBitsPerSec || n.Rate > maxLinkBitsPerSec) {
		add("limit", "%s is out of range (%s to %s)",
			quantity.BitRate(n.Rate), quantity.BitRate(minLinkBitsPerSec), quantity.BitRate(maxLinkBitsPerSec))
	}
	switch {
	case n.Queue != 0 && n.Rate == 0:
		add("queue", "a queue without a limit never fills")
	case n.Queue != 0 && (n.Queue < minQueueBytes || n.Queue > maxQueueBytes):
		add("queue", "%s is out of range (%s to %s)",
			quantity.Size(n.Queue), quantity.Size(minQueueBytes), quantity.Size(maxQueueBytes))
	}
	if n.MTU != 0 && (n.MTU < minMTU || n.MTU > maxMTU) {
		add("mtu", "%d is out of range (%d to %d)", n.MTU, minMTU, maxMTU)
	}
	if n.Congestion != "" && !congestionNameRegexp().MatchString(n.Congestion) {
		add("congestion", "%q is not the name of a congestion control algorithm", n.Congestion)
	}
	known := n.Profile == ""
	for _, p := range plan.NetworkProfiles {
		known = known || p.Name == n.Profile
	}
	if !known {
		add("profile", "unknown network profile %q", n.Profile)
	}
	return out
}

// A latencyDecoder decodes the fields that set the one-way delay of a link and its jitter. The jitter may be written in
// its own field or after the delay, as in 5ms ± 1ms, but not in both.
type latencyDecoder struct {
	delay, jitter       *time.Duration
	hasDelay, hasJitter bool // whether the file sets them, even to 0
}

// delaySpec returns the spec of a latency that covers the given number of trips over the link: 1 for a one-way delay
// and 2 for a round trip.
func (l *latencyDecoder) delaySpec(doc, example string, trips time.Duration) *spec.Spec {
	sp := spec.Spread(doc, example, func(s quantity.Spread) error {
		*l.delay = s.Mean / trips
		return l.setJitter(s.Dev/trips, s.String())
	})
	sp.BeforeDecode = func(n *yamldoc.Node) {
		_, _, hasSpread := quantity.CutSpread(n.Text)
		l.hasDelay = true
		l.hasJitter = l.hasJitter || hasSpread
	}
	return sp
}

// keepZeros replaces the network's profile by its values, if it would take a 0 in the file for an unset field.
func (l *latencyDecoder) keepZeros(n *plan.Network) {
	want := n.WithProfile()
	if l.hasDelay {
		want.Delay = n.Delay
	}
	if l.hasJitter || want.Delay == 0 {
		want.Jitter = n.Jitter
	}

	if want != n.WithProfile() {
		want.Profile = ""
		*n = want
	}
}

// jitterSpec returns the spec of the field that holds only the jitter.
func (l *latencyDecoder) jitterSpec(doc, example string) *spec.Spec {
	return spec.Parsed(doc, example, spec.DurationPattern, new(time.Duration), func(t string) (time.Duration, error) {
		jitter, err := quantity.ParseDuration(t)
		if err != nil {
			return 0, err
		}
		l.hasJitter = true
		return jitter, l.setJitter(jitter, t)
	})
}

// setJitter stores a jitter other than 0. text is the value that it comes from, for the error message.
func (l *latencyDecoder) setJitter(jitter time.Duration, text string) error {
	switch {
	case jitter == 0:
	case *l.jitter != 0:
		return &spec.HintedError{Msg: text + " sets the jitter a second time", Hint: "remove the field jitter"}
	default:
		*l.jitter = jitter
	}
	return nil
}

// validateTopology checks network.regions and network.delays against the target's nodes.
func (s *Scenario) validateTopology() (out []spec.Problem) {
	top := s.Network.Topology
	if top == nil {
		return nil
	}
	ends, names := s.Target.nodesAndNames()
	ends = append(ends, plan.Endpoint{Name: selector.Client})
	names = append(names, selector.Client)
	regions := slices.Sorted(maps.Keys(top.Regions))
	regionOf := map[string]string{}
	for _, region := range regions {
		path := "network.regions." + region
		if !selector.IsValidGroupName(region) || slices.Contains(names, region) {
			out = append(out, spec.Problem{
				Path: path, Msg: fmt.Sprintf("%q cannot name a region", region),
				Hint: "use a-z, 0-9, _ and -, and no name of a node, a group or a selector",
			})
			continue
		}
		for _, name := range top.Regions[region] {
			if !slices.Contains(names, name) {
				out = append(out, newUnknownNameProblem(path, "node or group", name, names))
			}
		}
		for _, e := range ends {
			if other := regionOf[e.Name]; top.Includes(region, e) && other != "" {
				out = append(out,
					spec.Problem{Path: path, Msg: e.Name + " is also in " + other, Hint: "remove it from one"})
			} else if top.Includes(region, e) {
				regionOf[e.Name] = region
			}
		}
	}
	names = append(names, regions...)
	applies := map[int]bool{}
	for _, from := range ends {
		for _, to := range ends {
			if from != to {
				applies[top.Entry(from, to)] = true
			}
		}
	}
	for i, d := range top.Delays {
		path := fmt.Sprintf("network.delays[%d]", i)
		before := len(out)
		for _, name := range slices.Concat(d.Between, d.From, d.To) {
			if !slices.Contains(names, name) {
				out = append(out, newUnknownNameProblem(path, "node, group or region", name, names))
			}
		}
		out = append(out, checkTimeRange(path, d.Delay, time.Minute)...)
		switch {
		case (d.Between == nil) == (d.From == nil) || (d.From == nil) != (d.To == nil):
			out = append(out,
				spec.Problem{Path: path, Msg: "set either between, or from and to", DependsOn: []string{path}})
		case d.Jitter < 0 || d.Jitter > max(d.Delay, 0):
			out = append(out, spec.Problem{
				Path: path + ".jitter", Hint: "write " + plan.DurationField("jitter", d.Delay),
				DependsOn: []string{path},
				Msg:       fmt.Sprintf("%s is out of range (0s to the one-way delay)", quantity.Duration(d.Jitter)),
			})
		case len(out) == before && !applies[i]:
			out = append(out, spec.Problem{
				Path: path, Msg: "the entry applies to no link", DependsOn: append([]string{"network"},
					clusterFieldPaths...),
				Hint: "name two different endpoints; a later entry replaces an earlier one, so put general ones first",
			})
		}
	}
	return out
}

// withRegionsExpanded returns s with the regions in all its selectors replaced by their members. It does not change
// the slices and maps of the original scenario.
func (s Scenario) withRegionsExpanded() Scenario {
	if s.Network.Topology == nil {
		return s
	}
	expand := func(text string) string { return expandRegions(text, s.Network.Topology.Regions) }
	expandParams := func(params plan.Params, definitions []plan.Param) plan.Params {
		params = params.Clone()
		for _, p := range definitions {
			if text := params.String(p.Name); p.Type == plan.Selector && text != "" {
				params[p.Name] = expand(text)
			} else if p.Type == plan.Links && params.Cuts() != nil {
				params[p.Name] = params.Cuts().Replace(expand).String()
			}
		}
		return params
	}
	expandTrigger := func(when *plan.Trigger) *plan.Trigger {
		if when == nil {
			return nil
		}
		trigger := *when
		trigger.On = expand(trigger.On)
		return &trigger
	}
	t := &s.Timeline
	t.Faults, t.Actions, t.Fixes = slices.Clone(t.Faults), slices.Clone(t.Actions), slices.Clone(t.Fixes)
	for i := range t.Faults {
		f := &t.Faults[i]
		k, _ := plan.LookupKind(f.Kind)
		f.On, f.From, f.To, f.Split = expand(f.On), expand(f.From), expand(f.To), expand(f.Split)
		f.Params = expandParams(f.Params, k.Params)
		f.When = expandTrigger(f.When)
	}
	for _, f := range t.actionsAndFixes() {
		k, _ := plan.LookupFixKind(f.Kind)
		f.On = expand(f.On)
		f.When = expandTrigger(f.When)
		f.Params = expandParams(f.Params, k.Params)
	}
	s.Target.Setup = slices.Clone(s.Target.Setup)
	for i, step := range s.Target.Setup {
		s.Target.Setup[i].On = expand(step.On)
	}
	return s
}

// expandRegions replaces each region in a selector or a split with the region's nodes. A region stands for the client
// only if it has no other member.
func expandRegions(text string, regions map[string][]string) string {
	sides := strings.Split(text, "|")
	for i, side := range sides {
		terms := strings.Split(side, ",")
		for k, term := range terms {
			name := strings.TrimSpace(term)
			members := slices.Clone(regions[name])
			if len(members) > 1 {
				members = slices.DeleteFunc(members, func(m string) bool { return m == selector.Client })
			}
			if len(members) > 0 {
				terms[k] = strings.Replace(term, name, strings.Join(members, ","), 1)
			}
		}
		sides[i] = strings.Join(terms, ",")
	}
	return strings.Join(sides, "|")
}
