package scenarios

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// validateDNS checks the parameters of DNS faults. It also checks address: new, with which a crashed node restarts at a
// new address.
func (f *Fault) validateDNS() (out []problem) {
	p := f.Params
	reject := func(name string, remedies []remedy, format string, args ...any) {
		out = append(out, problem{path: joinPath(f.Kind, name), msg: fmt.Sprintf(format, args...), remedies: remedies})
	}
	switch {
	case p.NewAddress() && p.StaysDown():
		reject("address", newRemedies("no address"), "a node with restart: never does not return with any address")
	case p.NewAddress() && p.Has("process"):
		reject("address", newRemedies("no address", "no process"), "address: new needs a restart of the whole node")
	case strings.HasPrefix(f.Kind, "dns.") && p.Has("name") && !isValidHostPattern(p.String("name")):
		reject("name", newRemedies("no name"), "%q is not one host name, such as n1 or \"db-*\"", p.String("name"))
	}
	add := p.Duration("add")
	if f.Kind == plan.DNSDelay && f.For > 0 && add+delayVerifyMargin > f.For {
		reject("add", []remedy{longerDurationRemedy(add + time.Second)},
			"the fault is too short to verify: an answer takes %s and the fault ends after %s",
			quantity.Duration(add), quantity.Duration(f.For))
	}
	return out
}

// isValidHostPattern reports whether name is a DNS host name, in which * may stand for any text.
func isValidHostPattern(name string) bool {
	return len(name) <= 253 && regexp.MustCompile(`^([\w*-]{1,63}(\.|$))+$`).MatchString(name)
}
