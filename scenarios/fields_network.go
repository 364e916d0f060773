package scenarios

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// networkSpec is what healthy links are: a profile's name, or fields.
func networkSpec(n *plan.Network) *spec {
	var names, docs []string
	for _, p := range plan.NetworkProfiles {
		names = append(names, p.Name)
		docs = append(docs, p.Name+": "+p.Doc)
	}
	profile := func() *spec {
		return text("named profile that supplies defaults for the other fields ("+strings.Join(docs, "; ")+")",
			names[0], &n.Profile, names...)
	}
	sp := profile()
	sp.doc = "baseline latency and bandwidth of all links (default: an unshaped bridge)"
	sp.fields = []field{
		{"profile", false, profile()},
		{"delay", false, duration("one-way latency of every link", "200us", &n.Delay)},
		{"jitter", false, duration("variation of the delay; packets are never reordered", "20us", &n.Jitter)},
		{"limit", false, parsed("bandwidth limit of every link", "100Mbit/s", bitRatePattern, &n.Rate,
			quantity.ParseBitRate)},
		{"queue", false, size("size of the queue before the rate limit; further packets are dropped",
			"256KiB", &n.Queue, quantity.ParseSize)},
		{"congestion", false, &spec{doc: "TCP congestion control on every link (default cubic)", leaf: &leaf{
			example: "cubic", pattern: congestionPattern, respell: strings.ToLower, set: func(t string) error {
				if !validCongestion().MatchString(t) {
					return fmt.Errorf("%q is not the name of a congestion control algorithm, such as cubic", t)
				}
				n.Congestion = t
				return nil
			},
		}}},
		{"mtu", false, integer("maximum packet size in bytes (default 1500)", "1500",
			"MTU %d", leastMTU, mostMTU, func(v int) { n.MTU = v })},
	}
	sp.field("limit").spec.leaf.respell = quantity.AsBitRate
	return sp
}

const (
	congestionPattern   = `^[A-Za-z0-9_-]{1,15}$`
	leastMTU, mostMTU   = 1280, 9000
	leastRate, mostRate = 8_000, 100_000_000_000
	leastQueue          = 3000
	mostQueue           = 64 << 20
)

var validCongestion = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(congestionPattern) })

// networkProblems says what is wrong with healthy links.
func networkProblems(n plan.Network) (out []problem) {
	add := func(field, format string, a ...any) {
		out = append(out, problem{path: "network." + field, msg: fmt.Sprintf(format, a...)})
	}
	out = append(out, validateTimes("network.delay", n.Delay, time.Minute)...)
	out = append(out, validateTimes("network.jitter", n.Jitter, time.Minute)...)
	if n.Jitter > n.Delay && n.Delay >= 0 {
		add("jitter", "%s is more than the delay of %s, which would mean negative delays", quantity.Duration(n.Jitter), quantity.Duration(n.Delay))
		out[len(out)-1].hint = "write " + setTo("jitter", n.Delay)
		if n.Jitter <= time.Minute {
			out[len(out)-1].hint += ", or " + setTo("delay", n.Jitter)
		}
	}
	if n.Rate != 0 && (n.Rate < leastRate || n.Rate > mostRate) {
		add("limit", "%s is out of range (%s to %s)",
			quantity.BitRate(n.Rate), quantity.BitRate(leastRate), quantity.BitRate(mostRate))
	}
	switch {
	case n.Queue != 0 && n.Rate == 0:
		add("queue", "a queue without a limit never fills")
	case n.Queue != 0 && (n.Queue < leastQueue || n.Queue > mostQueue):
		add("queue", "%s is out of range (%s to %s)",
			quantity.Size(n.Queue), quantity.Size(leastQueue), quantity.Size(mostQueue))
	}
	if n.MTU != 0 && (n.MTU < leastMTU || n.MTU > mostMTU) {
		add("mtu", "%d is out of range (%d to %d)", n.MTU, leastMTU, mostMTU)
	}
	if n.Congestion != "" && !validCongestion().MatchString(n.Congestion) {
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
