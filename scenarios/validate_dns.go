package scenarios

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"brownout/internal/plan"
	"brownout/internal/quantity"
)

// validateDNS checks the parameters of DNS faults, and the parameter address: new.
func (f *Fault) validateNames() (out []problem) {
	p := f.Params
	bad := func(name string, remedies []remedy, format string, args ...any) {
		out = append(out, problem{path: join(f.Kind, name), msg: fmt.Sprintf(format, args...), remedies: remedies})
	}
	switch {
	case p.NewAddress() && p.StaysDown():
		bad("address", anyOf("no address"), "a node with restart: never does not return with any address")
	case p.NewAddress() && p.Has("process"):
		bad("address", anyOf("no address", "no process"), "address: new needs a restart of the whole node")
	case strings.HasPrefix(f.Kind, "dns.") && p.Has("name") && !validHostPattern(p.String("name")):
		bad("name", anyOf("no name"), "%q is not one host name, such as n1 or \"db-*\"", p.String("name"))
	}
	add := p.Duration("add")
	if f.Kind == plan.DNSDelay && f.For > 0 && add+delayShows > f.For {
		bad("add", []remedy{lasting(add + time.Second)},
			"the fault is too short to verify: an answer takes %s and the fault ends after %s",
			quantity.Duration(add), quantity.Duration(f.For))
	}
	return out
}

func validHostPattern(name string) bool {
	return len(name) <= 253 && regexp.MustCompile(`^([\w*-]{1,63}(\.|$))+$`).MatchString(name)
}
