package scenarios

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// networkSpec returns the spec that decodes the baseline network settings, which apply without any fault. They are
// written either as the name of a preset, such as wan, or as a mapping.
func networkSpec(n *plan.Network) *spec {
	var names, docs []string
	for _, p := range plan.NetworkProfiles {
		names = append(names, p.Name)
		docs = append(docs, "`"+p.Name+"` resembles "+p.Doc)
	}
	profile := func() *spec {
		return textSpec("the name of a typical network, which supplies the defaults for `delay` and "+
			"`jitter`. "+strings.Join(docs, ". "), names[0], &n.Profile, names...)
	}
	sp := profile()
	sp.doc = "the latency and bandwidth that the links have throughout the run, even without a fault. By " +
		"default, brownout neither delays nor limits them"
	latency := &latencyDecoder{delay: &n.Delay, jitter: &n.Jitter}
	sp.afterDecode = func() (string, error) {
		latency.keepZeros(n)
		return "", nil
	}
	sp.fields = []field{
		{"profile", false, profile()},
		{"delay", false, latency.delaySpec("the one-way latency of every link. A value such as `5ms ± 1ms` "+
			"sets `jitter` too", "200us", 1)},
		{"jitter", false, latency.jitterSpec("the amount by which the latency of every link varies at random. "+
			"Packets still arrive in order", "20us")},
		{"limit", false, parsedSpec("the bandwidth of every link", "100Mbit/s", bitRatePattern, &n.Rate,
			quantity.ParseBitRate)},
		{"queue", false, sizeSpec("the size of the queue in which packets wait when a link is at its bandwidth "+
			"`limit`. When the queue is full, new packets are dropped",
			"256KiB", &n.Queue, quantity.ParseSize)},
		{"congestion", false, &spec{
			doc: "the TCP congestion control algorithm on every link (default cubic, or reno if the kernel lacks " +
				"cubic)",
			scalar: &scalarSpec{
				example: "cubic", pattern: congestionNamePattern, normalize: strings.ToLower, set: func(t string) error {
					if !congestionNameRegexp().MatchString(t) {
						return fmt.Errorf("%q is not the name of a congestion control algorithm, such as cubic", t)
					}
					n.Congestion = t
					return nil
				},
			},
		}},
		{"mtu", false, intSpec("the size of the largest packet on the links, in bytes (default 1500)", "1500",
			"MTU %d", minMTU, maxMTU, func(v int) { n.MTU = v })},
		{"regions", false, regionsSpec(n)},
		{"delays", false, linkDelaysSpec(n)},
	}
	sp.findField("limit").spec.scalar.normalize = quantity.AsBitRate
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
func namesSpec(doc, example string, set func([]string)) *spec {
	return &spec{doc: doc, scalar: &scalarSpec{example: example, separators: []string{","}, set: func(t string) error {
		names := strings.Fields(strings.ReplaceAll(normalizeSelector(t), ",", " "))
		if len(names) == 0 {
			return errors.New("the value is empty")
		}
		set(names)
		return nil
	}}}
}

// regionsSpec returns the spec that decodes network.regions, which maps each region's name to its members.
func regionsSpec(n *plan.Network) *spec {
	return &spec{
		doc: "assigns nodes to named regions, as in `{east: [n1, n2], west: n3}`. You can use a region's name " +
			"in `network.delays`, and to select its nodes in a fault",
		specForKey: func(name string) *spec {
			return namesSpec("nodes, groups, and client for the load", "n1, n2, client",
				func(names []string) { ensureTopology(n).Regions[name] = names })
		},
	}
}

// linkDelaysSpec returns the spec that decodes network.delays, which lists the latencies of individual links.
func linkDelaysSpec(n *plan.Network) *spec {
	const doc = "latencies for particular links, which replace `network.delay` and `network.jitter` there. If " +
		"several entries match a link, the last one applies"
	return &spec{doc: doc, maxItems: maxLinkDelays, itemSpec: func(int) *spec {
		top := ensureTopology(n)
		top.Delays = append(top.Delays, plan.LinkDelay{})
		d := &top.Delays[len(top.Delays)-1]
		latency := &latencyDecoder{delay: &d.Delay, jitter: &d.Jitter}
		return &spec{doc: "a link delay", oneOf: []string{"delay", "rtt"}, oneOfNoun: "latency", fields: []field{
			{"between", false, namesSpec("a list of nodes, groups or regions. The entry applies to the links "+
				"between any two of them, in both directions. If you give only one name, it applies to the "+
				"links among that group's or region's own nodes", "east, west", func(v []string) { d.Between = v })},
			{"from", false, namesSpec("the sending nodes, if the entry is to apply in only one direction",
				"n1", func(v []string) { d.From = v })},
			{"to", false, namesSpec("the receiving nodes, if the entry is to apply in only one direction",
				"n2", func(v []string) { d.To = v })},
			{"delay", false, latency.delaySpec("the one-way latency of the selected links. A value such as "+
				"`30ms ± 1ms` sets `jitter` too", "30ms", 1)},
			{"rtt", false, latency.delaySpec("the round-trip time of the selected links, as an alternative to "+
				"`delay`. Each direction gets half of it, and half of any variation that you write after ±",
				"60ms", 2)},
			{"jitter", false, latency.jitterSpec("the amount by which the one-way latency of the selected "+
				"links varies at random", "1ms")},
		}}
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
func validateNetwork(n plan.Network) (out []problem) {
	add := func(field, format string, a ...any) {
		out = append(out, problem{path: "network." + field, msg: fmt.Sprintf(format, a...)})
	}
	out = append(out, checkTimeRange("network.delay", n.Delay, time.Minute)...)
	out = append(out, checkTimeRange("network.jitter", n.Jitter, time.Minute)...)
	if n.Jitter > n.Delay && n.Delay >= 0 {
		add("jitter", "%s is more than the delay of %s, which would mean negative delays", quantity.Duration(n.Jitter),
			quantity.Duration(n.Delay))
		out[len(out)-1].hint = "write " + plan.DurationField("jitter", n.Delay)
		if n.Jitter <= time.Minute {
			out[len(out)-1].hint += ", or " + plan.DurationField("delay", n.Jitter)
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
