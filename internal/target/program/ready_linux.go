package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"brownout/cluster"
	"brownout/internal/plan"
	"brownout/internal/target/inside"
)

// Ready implements [cluster.Prober].
func (t *Target) Ready(ctx context.Context, n *cluster.Node) error { return t.checkReady(ctx, n, true) }

// checkReady returns an error if a node is not ready. Unless fresh is set, a readiness command that has passed does not
// run again for the same process, so that it adds no load during the experiment.
func (t *Target) checkReady(ctx context.Context, n *cluster.Node, fresh bool) error {
	if err := t.checkInitialHealth(ctx, n); err != nil {
		return err
	}
	q := t.spec.Ready
	a := ProbeReport{Probe: readyProbe, Request: "the process runs", Interpretation: "ready"}
	connect := func(what string, port int) {
		a.Request = "connect to " + n.Addr(port)
		if conn, err := inside.Dial(ctx, n, n.Addr(port)); err != nil {
			a.Err = t.ports.explainConnectError(fmt.Errorf("%s %d: %w", what, port, err), n, port)
		} else {
			t.ports.recordAccepted(n.Name(), port)
			conn.Close()
		}
	}
	if t.sql != nil && n.Serves() && q.TCP == 0 {
		a.Request = "log in at " + n.Addr(t.spec.Port)
		a.Err = t.sqlReady(ctx, n, fresh)
	} else if t.spec.Port != 0 && q.TCP == 0 && (n.Serves() || !q.Asked()) && (fresh || !t.isClientPortProbed(n)) {
		connect("client port", t.spec.Port)
	}
	var response []byte
	switch {
	case a.Err != nil:
	case q.TCP != 0:
		connect("ready.tcp port", q.TCP)
	case q.Log != "":
		a.Request = "search the log for " + q.Log
		response, a.Err = t.searchLog(n, q.Log)
	case q.HTTP != "":
		acceptsAnyBody := q.Match == "" && q.Field == ""
		a.Request, response, a.Err = t.httpProbe(ctx, n, q, acceptsAnyBody)
		if e, ok := errors.AsType[*inside.StatusError](a.Err); ok && e.Code < 500 && acceptsAnyBody {
			a.Interpretation = fmt.Sprintf("ready (status %d is below 500)", e.Code)
			a.Err = nil
		} else if a.Err == nil {
			a.Err = checkResponse(response, q)
		}
	case q.Command != nil:
		passed := func(s probeResult) bool { return s.err == nil && checkResponse(s.out, q) == nil }
		s := t.prober.run(ctx, n, readyProbe, q, func(s probeResult) time.Duration {
			switch {
			case passed(s) && !fresh:
				return math.MaxInt64
			case passed(s):
				return time.Second + s.duration
			case q.Interval > 0:
				return q.Interval
			case s.runs <= maxEagerRuns:
				return eagerPace.pauseAfter(s.duration)
			}
			return waitingPace.pauseAfter(s.duration)
		}, func(s probeResult) bool { return !passed(s) })
		a.Request = strings.Join(ExpandArgsForNode(q.Command, n), " ")
		response = s.out
		a.Err = s.err
		if a.Err == nil && !passed(s) {
			a.Err = checkResponse(response, q)
		}
	}
	a.Response = string(response)
	if a.Err == nil || ctx.Err() == nil {
		t.prober.recordReport(n, a)
	}
	return a.Err
}

// isClientPortProbed reports whether the query for a node's role uses its client port, and so shows that it is open.
func (t *Target) isClientPortProbed(n *cluster.Node) bool {
	port, _, err := parsePortPath(t.spec.Leader.HTTP)
	asksOverHTTP := err == nil && port == t.spec.Port && n.Serves() && t.spec.Leaders != cluster.NoLeader
	return (asksOverHTTP && t.hasRoles.Load()) || t.isProbedOverTLS(n)
}

// checkResponse returns an error if a response lacks the JSON field q.Field or does not match the regular expression
// q.Match. Without q.Match, the field must not be false.
func checkResponse(response []byte, q plan.Question) error {
	answer, ok, err := extractProbeValue(response, q)
	switch {
	case err != nil:
		return &cluster.MismatchError{Text: "target.ready.field: " + err.Error()}
	case q.Field != "" && q.Match == "" && answer == "false":
		return &cluster.MismatchError{Text: "target.ready.field: " + q.Field + " is false"}
	case !ok:
		return &cluster.MismatchError{Text: describeMismatch(readyProbe, q, response)}
	}
	return nil
}

// httpProbe sends q's HTTP request, and returns a description of the request and the response body. lenient is true for
// a probe that accepts any status below 500.
func (t *Target) httpProbe(
	ctx context.Context, n *cluster.Node, q plan.Question, lenient bool,
) (asked string, body []byte, err error) {
	port, path, err := parsePortPath(q.HTTP)
	if err != nil {
		return "", nil, err
	}
	url := "http://" + n.Addr(port) + path
	body, err = t.http.Get(ctx, n, url)
	if e, ok := errors.AsType[*inside.StatusError](err); ok {
		body = []byte(e.Text)
	}
	return "GET " + url, body, cmp.Or(httpAccessRefusal(ctx, n, n.Addr(port), lenient, err), err)
}

// searchLog returns the first line of the running process's output that matches expr.
func (t *Target) searchLog(n *cluster.Node, expr string) ([]byte, error) {
	t.prober.mu.Lock()
	defer t.prober.mu.Unlock()
	return t.prober.stateOf(n, readyProbe).logScan.search(n.Dir(), expr)
}
