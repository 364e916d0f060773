package httpproxy

import "time"

// reportInterval is the period that one [Activity] covers.
const reportInterval = time.Second

// An Activity sums up the requests that rules have hit recently, as a proxy's access log would. It leaves out probes.
type Activity struct {
	Delayed, Failed, Lost int
}

// recordHit counts a request of c that a rule has hit. The caller holds p.mu.
func (p *Proxy) recordHit(c *connection, id RuleID) {
	p.stateOf(c, id).counts.Hit++
	if c.probe != nil || p.cfg.Report == nil {
		return
	}
	if p.activity == (Activity{}) && !p.isClosed() {
		p.running.Go(p.reportActivity)
	}
	switch id.Action {
	case Delay:
		p.activity.Delayed++
	case Fail:
		p.activity.Failed++
	default:
		p.activity.Lost++
	}
}

// reportActivity reports the hits of the next interval, unless the proxy is closed first.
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
