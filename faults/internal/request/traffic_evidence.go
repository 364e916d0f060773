package request

import (
	"cmp"
	"encoding/json"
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
	Port   int        // the callee's port on the first link
	Before int        // the number of matching requests before the injection
	Others callCounts // all calls on the fault's ports, without caller and port
	// Encrypted and Unreadable each name a port on which a caller speaks TLS, or another protocol than HTTP.
	Encrypted, Unreadable string
}

// callCounts holds how often each call was made.
type callCounts map[httpproxy.Call]int

// MarshalJSON encodes the calls as text, because a JSON key cannot be an object.
func (c callCounts) MarshalJSON() ([]byte, error) {
	byName := map[string]int{}
	for call, n := range c {
		byName[cmp.Or(call.Method, "gRPC")+" "+call.Path] = n
	}
	return json.Marshal(byName)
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
			t.Before += n
		}
	}
	for call, n := range now {
		switch {
		case call.Caller != id.Caller || call.Port != id.Port:
		case call.Protocol == httpproxy.TLS:
			t.Encrypted = fmt.Sprintf("%s:%d", l.To, id.Port)
		case call.Protocol == httpproxy.Other:
			t.Unreadable = fmt.Sprintf("%s:%d", l.To, id.Port)
		case n > before[call]:
			t.Others[httpproxy.Call{Protocol: call.Protocol, Method: call.Method, Path: call.Path}] += n - before[call]
		}
	}
}

// addValues adds the counts to the measured values of a fault with the given action.
func (t *traffic) addValues(values map[string]any, action httpproxy.Action) {
	values[run.RequestsMatchedKey] = t.Matched
	values[run.RequestsHitKey] = t.Hit
	values[run.RequestsBeforeKey] = t.Before
	if action == httpproxy.DropReply {
		values[run.CallersWaitingKey] = t.Waiting
		values[run.LongestWaitKey] = int64(t.LongestWait)
	}
}

// judge records a finding unless the fault hit a request of the application. It returns an addition to the summary.
func (t *traffic) judge(f *fault.Findings) string {
	switch {
	case t.Hit > 0 && t.Waiting > 0:
		return fmt.Sprintf("; it hit %d of %d matching requests, of which %d still wait, for up to %s", t.Hit,
			t.Matched, t.Waiting, fault.FormatDuration(t.LongestWait))
	case t.Hit > 0:
		return fmt.Sprintf("; it hit %d of %d matching requests", t.Hit, t.Matched)
	case t.Matched > 0:
		f.TooFewSamples(0, "it hit none of %d matching requests", t.Matched)
	case t.Encrypted != "":
		f.NoEffect(run.CauseEncrypted, "%s speaks TLS, so its requests cannot be read", t.Encrypted)
	case len(t.Others) > 0:
		f.NoEffect(run.CauseNoAffectedCall, "no request matched; the callers sent %s", t.listOthers())
	case t.Unreadable != "":
		f.NoEffect(run.CauseNoAffectedCall, "%s speaks neither HTTP nor gRPC", t.Unreadable)
	default:
		f.NoEffect(run.CauseNoAffectedCall, "the callers sent no request to port %d during the fault", t.Port)
	}
	return ""
}

// listOthers names the most frequent calls.
func (t *traffic) listOthers() string {
	const maxListed = 3
	counts := httpproxy.Summarize(t.Others)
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
