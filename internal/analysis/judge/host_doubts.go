package judge

import (
	"fmt"
	"time"

	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/quantity"
	"brownout/internal/run"
)

// This file has the doubts that the run recorded as events: a full disk, a denied access, and errors of a proxy.

// doubtDiskSpace returns a doubt if the host's disk ran out of space. It lasts from the last sample with enough space.
func (j *judgement) doubtDiskSpace() doubts {
	d := doubt{Finding: findings.Finding{Reason: run.DiskFull}, explains: brokenNode, isWarning: true}
	for _, e := range j.rec.Events {
		if e.Type != run.DiskSpaceLow {
			continue
		}

		space, _ := run.Unpack[run.SpaceData](e) // the event was validated when it was read
		if isFirst := d.Why == ""; isFirst {
			d.span = since(e.T - space.SinceLastOKNS)
		}
		d.Why = e.Text
		if e.T > 0 {
			d.Why += " at " + quantity.TimeOffset(e.T)
		}

		if space.Stopped {
			d.Why += "; the run was stopped"
			d.explains |= incompleteRun
			d.forbidsPass = true
			break
		}
	}
	return doubts{d}
}

// doubtSecurityPolicy returns a doubt for each access that the host's security policy denied.
func (j *judgement) doubtSecurityPolicy() (all doubts) {
	_, loadStarted := j.rec.LastEvent(run.LoadStarted)
	for _, e := range j.rec.Events {
		if e.Type != run.PolicyDenied {
			continue
		}

		d := doubt{
			Finding:   findings.Finding{Reason: run.HostPolicy, Why: e.Text},
			explains:  failedCommand | brokenTestbed,
			span:      run.Span{Start: e.T, End: e.T + maxReactionTime},
			isWarning: true,
		}
		if denial, _ := run.Unpack[run.DenialData](e); denial.Nodes { // the event was validated when it was read
			d.explains = brokenNode
		}

		// Programs often tolerate a denial, so one at the start does not excuse a failure under load.
		if !loadStarted {
			d.span = record.AllTime
		} else if e.T < 0 {
			d.span.End = e.T
		}
		all = append(all, d)
	}
	return all
}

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
