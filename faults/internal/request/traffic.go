package request

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"brownout/faults/internal/fault"
	"brownout/internal/run"
	"brownout/internal/sys/httpproxy"
)

// A traffic value describes the application's own requests on the links of a fault, since its injection.
type traffic struct {
	httpproxy.Counts
	before int                    // the number of matching requests before the injection
	others map[httpproxy.Call]int // all calls on the fault's ports, without caller and port
	// encrypted and unreadable each name a port on which a caller speaks TLS, or another protocol than HTTP.
	encrypted, unreadable string
}

// add adds the change of one link's counters.
func (t *traffic) add(before, now httpproxy.Counts) {
	t.Matched += now.Matched - before.Matched
	t.Hit += now.Hit - before.Hit
	t.Waiting += now.Waiting
	t.LongestWait = max(t.LongestWait, now.LongestWait)
}

// addCalls adds the calls of one link. Connections that cannot be read count even if they were opened before the fault.
func (t *traffic) addCalls(l fault.Link, id httpproxy.RuleID, before, now map[httpproxy.Call]int) {
	for call, n := range before {
		if id.Covers(call) {
			t.before += n
		}
	}
	for call, n := range now {
		switch {
		case call.Caller != id.Caller || call.Port != id.Port:
		case call.Protocol == httpproxy.TLS:
			t.encrypted = fmt.Sprintf("%s:%d", l.To, id.Port)
		case call.Protocol == httpproxy.Other:
			t.unreadable = fmt.Sprintf("%s:%d", l.To, id.Port)
		case n > before[call]:
			t.others[httpproxy.Call{Protocol: call.Protocol, Method: call.Method, Path: call.Path}] += n - before[call]
		}
	}
}

// judge records a finding unless the fault hit one of the application's requests. It returns an addition to the summary.
func (t *traffic) judge(f *fault.Findings, port int) string {
	switch {
	case t.Hit > 0 && t.Waiting > 0:
		return fmt.Sprintf("; it hit %d of %d matching requests, of which %d still wait, for up to %s", t.Hit,
			t.Matched, t.Waiting, fault.FormatDuration(t.LongestWait))
	case t.Hit > 0:
		return fmt.Sprintf("; it hit %d of %d matching requests", t.Hit, t.Matched)
	case t.Matched > 0:
		f.TooFewSamples(0, "it hit none of %d matching requests", t.Matched)
	case t.encrypted != "":
		f.NoEffect(run.CauseEncrypted, "%s speaks TLS, so its requests cannot be read", t.encrypted)
	case len(t.others) > 0:
		f.NoEffect(run.CauseNoAffectedCall, "no request matched; the callers sent %s", t.listOthers())
	case t.unreadable != "":
		f.NoEffect(run.CauseNoAffectedCall, "%s speaks neither HTTP nor gRPC", t.unreadable)
	default:
		f.NoEffect(run.CauseNoAffectedCall, "the callers sent no request to port %d during the fault", port)
	}
	return ""
}

// listOthers names the most frequent calls.
func (t *traffic) listOthers() string {
	const maxListed = 3
	counts := httpproxy.Summarize(t.others)
	calls := slices.SortedFunc(maps.Keys(counts), func(a, b httpproxy.Call) int {
		return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a.Path, b.Path), cmp.Compare(a.Method, b.Method))
	})
	var names []string
	for _, c := range calls[:min(len(calls), maxListed)] {
		names = append(names, fmt.Sprintf("%s %.80s", cmp.Or(c.Method, "gRPC"), c.Path))
	}
	if len(calls) > maxListed {
		names = append(names, "…")
	}
	return strings.Join(names, ", ")
}
