package judge

import (
	"fmt"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// proxyErrorAftermath is how long after an error a caller may still back off, reconnect or retry.
const proxyErrorAftermath = int64(5 * time.Second)

// doubtProxies returns a doubt for each report of errors that brownout's own proxies caused. Any node may be the caller.
func (j *judgement) doubtProxies() (all doubts) {
	for _, e := range j.rec.Events {
		if e.Type != run.ProxyReport {
			continue
		}
		report, _ := run.Unpack[run.ProxyData](e) // the event was validated when it was read
		if report.Errors == 0 {
			continue
		}

		first := e.T - report.FirstErrorAgeNS
		why := fmt.Sprintf("brownout's proxy caused errors (%d, first in front of %s at %s: %s)",
			report.Errors, e.Node, quantity.TimeOffset(first), report.FirstError)
		all = append(all, doubt{
			Finding:   findings.Finding{Reason: run.TestbedBroken, Why: why},
			explains:  nodeExit | hang | noRecovery | incompleteRun | laxLimit,
			span:      run.Span{Start: first, End: e.T + proxyErrorAftermath},
			isWarning: true,
		})
	}
	return all
}
