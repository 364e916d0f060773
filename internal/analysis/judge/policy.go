package judge

import (
	"brownout/internal/analysis/judge/internal/findings"
	"brownout/internal/analysis/judge/internal/record"
	"brownout/internal/run"
)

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
