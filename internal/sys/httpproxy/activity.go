package httpproxy

import (
	"cmp"
	"time"
)

// reportInterval is the period that one [Activity] covers.
const reportInterval = time.Second

// An Activity sums up the requests that rules have hit recently, as a proxy's access log would. It leaves out probes.
type Activity struct {
	Delayed, Failed, Lost int

	// Errors counts how often the proxy itself broke a connection or could not accept one.
	Errors       int
	FirstError   string
	FirstErrorAt time.Time
}

// recordHit counts a request of c that a rule has hit. The caller holds p.mu.
func (p *Proxy) recordHit(c *connection, id RuleID) {
	p.stateOf(c, id).counts.Hit++
	if c.probe != nil || p.cfg.Report == nil {
		return
	}
	p.scheduleReport()
	switch id.Action {
	case Delay:
		p.activity.Delayed++
	case Fail:
		p.activity.Failed++
	default:
		p.activity.Lost++
	}
}

// countError records an error of the proxy itself. It reports the first of a series at once, because that error may end
// the run.
func (p *Proxy) countError(err error) {
	if p.cfg.Report == nil {
		return
	}

	p.mu.Lock()
	continuesSeries := time.Since(p.lastErrorAt) < reportInterval
	p.lastErrorAt = time.Now()
	if continuesSeries {
		p.scheduleReport()
		p.activity.Errors++
		p.activity.FirstError = cmp.Or(p.activity.FirstError, err.Error())
		p.activity.FirstErrorAt = cmp.Or(p.activity.FirstErrorAt, p.lastErrorAt)
	}
	p.mu.Unlock()

	if !continuesSeries {
		p.cfg.Report(Activity{Errors: 1, FirstError: err.Error(), FirstErrorAt: time.Now()})
	}
}

// scheduleReport must precede each change of p.activity. The caller holds p.mu.
func (p *Proxy) scheduleReport() {
	if p.activity == (Activity{}) && !p.isClosed() {
		p.running.Go(p.reportActivity)
	}
}

// reportActivity reports the activity of the next interval, unless the proxy is closed first.
func (p *Proxy) reportActivity() {
	select {
	case <-time.After(reportInterval):
	case <-p.closing:
		return
	}

	p.mu.Lock()
	activity := p.activity
	p.activity = Activity{}
	p.mu.Unlock()
	p.cfg.Report(activity)
}
