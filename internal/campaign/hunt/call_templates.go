package hunt

import (
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/internal/campaign/search"
	"brownout/internal/quantity"
	"brownout/internal/run"
	"brownout/internal/selector"
)

// A callTemplate describes a fault that applies to any call. A correct application survives each of them: every
// injected error is one that a proxy or an overloaded callee may send, and after which a caller may retry.
type callTemplate struct {
	name    string // identifies the fault in the report
	action  string // the fault's kind, without the protocol
	percent int
	mode    string        // for lose_reply
	status  int           // for error; an HTTP status, which grpcCodes translates
	delay   time.Duration // for delay; 0 means longer than the load's timeout
	// lightLoad is set to lower the load's rate. A retry storm is limited by the host's CPUs, so it stands out only
	// against a low rate.
	lightLoad bool
}

// The values of callTemplate.action.
const (
	delayAction     = "delay"
	errorAction     = "error"
	loseReplyAction = "lose_reply"
)

// callTemplates lists the faults that a hunt tries on each call, in the order in which it tries them. A fault on half
// of the requests lets most retries succeed. A fault on all of them exhausts the retries. The delays double, so that
// one of them is likely to fall between the timeouts of two nested calls.
var callTemplates = []callTemplate{
	{name: "reset 50%", action: loseReplyAction, mode: "reset", percent: 50},
	{name: "unavailable", action: errorAction, status: 503, percent: 100},
	{name: "drop 50%", action: loseReplyAction, mode: "drop", percent: 50},
	{name: "long delay", action: delayAction, percent: 100},
	{name: "unavailable 50%", action: errorAction, status: 503, percent: 50},
	{name: "delay 1.2s 50%", action: delayAction, delay: 1200 * time.Millisecond, percent: 50},
	{name: "unavailable at low load", action: errorAction, status: 503, percent: 100, lightLoad: true},
	{name: "internal error", action: errorAction, status: 500, percent: 100},
	{name: "drop", action: loseReplyAction, mode: "drop", percent: 100},
	{name: "delay 600ms", action: delayAction, delay: 600 * time.Millisecond, percent: 100},
	{name: "reset", action: loseReplyAction, mode: "reset", percent: 100},
	{name: "throttled 50%", action: errorAction, status: 429, percent: 50},
	{name: "delay 2.4s 50%", action: delayAction, delay: 2400 * time.Millisecond, percent: 50},
	{name: "delay 300ms", action: delayAction, delay: 300 * time.Millisecond, percent: 100},
}

// grpcCodes has the gRPC code that corresponds to each injected HTTP status.
var grpcCodes = map[int]string{
	429: "resource_exhausted", 500: "internal", 502: "unavailable", 503: "unavailable", 504: "deadline_exceeded",
}

const (
	// A fault on a call lasts long enough to hit wantedHits requests, within these limits.
	minCallFaultLength = 2500 * time.Millisecond
	maxCallFaultLength = 10 * time.Second
	wantedHits         = 5
	// The long delay exceeds the load's timeout by delayMargin, within the limits minLongDelay and maxLongDelay.
	delayMargin  = 500 * time.Millisecond
	minLongDelay = 3500 * time.Millisecond
	maxLongDelay = 10500 * time.Millisecond
	// lightCallRate is the rate of a call, in requests per second, under a light load.
	lightCallRate = 1
	// lightLoadWarmup is long enough to count some calls before the first fault under that load.
	lightLoadWarmup = 6 * time.Second
)

// callCell is the coverage cell of every plan for calls. It is not one of [Generator.Cells], because [CallCoverage]
// holds the coverage of these plans.
var callCell = Cell{Family: "call", ClusterState: clusterStates[0].name}

// faultOn returns the template's fault on a call. loadTimeout is the timeout of the load's requests.
func (t callTemplate) faultOn(c LearnedCall, loadTimeout time.Duration) search.Fault {
	params := []string{"from: " + c.From, "to: " + c.To, fmt.Sprint("port: ", c.Port)}
	if c.Method != "" {
		params = append(params, fmt.Sprintf("method: %q", c.Method))
	}
	if c.Protocol == run.CallHTTP {
		params = append(params, fmt.Sprintf("path: %q", c.Path))
	}
	hitsPerSecond := c.Rate * float64(t.percent) / 100
	length := time.Duration(math.Ceil(wantedHits/hitsPerSecond)) * time.Second
	length = min(max(length, minCallFaultLength), maxCallFaultLength)
	switch {
	case t.action == loseReplyAction:
		params = append(params, "mode: "+t.mode)
	case t.action == errorAction && c.Protocol == run.CallGRPC:
		params = append(params, "code: "+grpcCodes[t.status])
	case t.action == errorAction:
		params = append(params, fmt.Sprint("status: ", t.status))
	default:
		delay := t.delay
		if delay == 0 {
			delay = min(max(loadTimeout+delayMargin, minLongDelay), maxLongDelay)
		}
		params = append(params, "add: "+quantity.Duration(delay))
		length = max(length, delay+delayMargin) // the probe must see its request arrive
	}
	if t.percent < 100 {
		params = append(params, fmt.Sprintf("percent: %d%%", t.percent))
	}
	return search.Fault{
		For: length, Kind: c.Protocol + "." + t.action, Call: c.String(),
		Params: search.Params(strings.Join(params, ", ")),
	}
}

// loadRateFor returns the rate of the load under which to inject the template's fault into a call. rate is the
// scenario's rate, or 0 if it has none.
func (t callTemplate) loadRateFor(c LearnedCall, rate int) int {
	if !t.lightLoad || c.Rate <= lightCallRate {
		return rate
	}
	return int(math.Ceil(float64(rate) * lightCallRate / c.Rate))
}

// randomCallTemplate returns a fault with a random intensity.
func (s sampler) randomCallTemplate() callTemplate {
	t := callTemplates[s.IntN(len(callTemplates))]
	t.percent = []int{10, 30, 50, 70, 90, 100}[s.IntN(6)]
	t.delay = s.randomDuration(100*time.Millisecond, 6*time.Second)
	t.status = []int{429, 500, 502, 503, 504}[s.IntN(5)]
	return t
}

// randomCallPlan returns a random fault on one of the calls. It overlaps with a fault on another call, or with a crash
// of the caller or the callee, which may then forget what it has already done.
func (s sampler) randomCallPlan(calls []LearnedCall, loadTimeout time.Duration, supports func(search.Fault) bool) Plan {
	c := calls[s.IntN(len(calls))]
	first := s.randomCallTemplate().faultOn(c, loadTimeout)
	for i := 0; i < maxFaultAttempts && !supports(first); i++ {
		first = s.randomCallTemplate().faultOn(c, loadTimeout)
	}
	if !supports(first) {
		return Plan{}
	}
	second := s.randomCallTemplate().faultOn(calls[s.IntN(len(calls))], loadTimeout)
	if victim := s.pickNode([]string{c.From, c.To}); victim != selector.Client && s.IntN(2) == 0 {
		params := search.Params("on: " + victim + ", restart: {for}")
		second = search.Fault{For: minFaultLength, Kind: "process.kill", Params: params}
	}
	second.At = s.randomDuration(100*time.Millisecond, first.For)
	p := Plan{Cell: callCell, Faults: []search.Fault{first}, Survivable: true}
	if second.Call != first.Call && supports(second) {
		p.Faults = append(p.Faults, second)
		p.Survivable = !second.RestartsNode()
	}
	return p
}
