package request

import (
	"context"
	"slices"
	"sync"
	"time"

	"brownout/faults/internal/fault"
	"brownout/internal/clock"
	"brownout/internal/sys/httpproxy"
)

const (
	// maxProbedLinks bounds the links of one fault that get test requests.
	maxProbedLinks = 16
	// A busy host or another fault can spoil a round of test requests. The pause before the next round grows by
	// roundPauseStep each time, up to maxRoundPause.
	roundPauseStep = 50 * time.Millisecond
	maxRoundPause  = 500 * time.Millisecond
	// earlyConnectTimeout bounds the opening of the connections that must be open before the fault.
	earlyConnectTimeout = 200 * time.Millisecond
)

// A meter verifies a request fault with test requests. It uses the proxies' counters only to learn whether the fault hit
// a request of the application.
type meter struct {
	b       *Bench
	kind    string
	rule    httpproxy.Rule
	links   []*linkState
	firedAt time.Time

	// ctx ends when the meter is closed. A round of test requests outlasts a call of Measure if the delay is long.
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	pause      time.Duration      // before the next round
	pending    chan []linkResults // receives the results of the round in progress; nil if there is none
	latest     []linkResults      // the results of the last round that has ended
	confirmed  bool               // whether latest shows the requested fault
	unverified bool
}

// A linkState is the state that a meter keeps for one link.
type linkState struct {
	linkProbe
	isProbed bool
	// firstRound is the first round during the fault, until it starts. It has a connection from before the fault.
	firstRound *probeRound

	// The remaining fields are recorded just before the injection.
	counts    httpproxy.Counts
	calls     map[httpproxy.Call]int
	sameRules int // the number of active faults with the same selectors and action
}

func newMeter(b *Bench, kind string, links []fault.Link, d fault.Dose) (*meter, error) {
	m := &meter{b: b, kind: kind, rule: ruleOf(kind, d)}
	stride := (len(links) + maxProbedLinks - 1) / maxProbedLinks
	for i, l := range links {
		s := &linkState{linkProbe: linkProbe{link: l}, isProbed: i%stride == 0}
		var err error
		if s.proxy, s.rule, err = b.bind(l, m.rule.RuleID); err != nil {
			return nil, err
		}
		if s.callee, err = b.Node(l.To); err != nil {
			return nil, err
		}
		if _, s.callerNS, err = b.Endpoint(l.From); err != nil {
			return nil, err
		}
		m.links = append(m.links, s)
	}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	return m, nil
}

// Baseline opens one test connection on each link, to show later that the fault affects open connections. No latency
// is measured, because each round has its own control requests.
func (m *meter) Baseline(ctx context.Context) (fault.Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, earlyConnectTimeout)
	defer cancel()
	for i, s := range m.links {
		if s.isProbed {
			s.firstRound = s.newRound(m.isSampled(i))
			s.firstRound.connectEarly(ctx)
		}
	}
	m.Fires()
	return fault.Reading{}, nil
}

// Fires records the proxies' counters just before the injection. It implements [fault.PreInjectionHook].
func (m *meter) Fires() {
	m.firedAt = time.Now()
	for _, s := range m.links {
		s.counts = s.proxy.Counts(s.rule, m.firedAt)
		s.calls = s.proxy.Calls()
		s.sameRules = m.b.countRules(s.link, s.rule)
	}
}

// isSampled reports whether the fault's percentage is measured on the link with an index. That takes many requests, so
// it is done on one link. A few requests show that the others have the fault too.
func (m *meter) isSampled(link int) bool { return link == 0 && m.rule.Percent < 100 }

// startRound sends test requests on all probed links, and returns the channel that receives their results.
func (m *meter) startRound(ctx context.Context, duringFault bool) chan []linkResults {
	var sends []func() linkResults
	delay := m.rule.Delay
	for i, s := range m.links {
		if !s.isProbed {
			continue
		}
		round := s.newRound(duringFault && m.isSampled(i))
		if duringFault && s.firstRound != nil {
			round, s.firstRound = s.firstRound, nil
		}
		sends = append(sends, func() linkResults { return round.run(ctx, delay) })
	}
	done := make(chan []linkResults, 1)
	m.running.Go(func() {
		results := make([]linkResults, len(sends))
		var wg sync.WaitGroup
		for i, send := range sends {
			wg.Go(func() { results[i] = send() })
		}
		wg.Wait()
		done <- results
	})
	return done
}

// probeUntilConfirmed sends rounds of test requests until one shows the requested fault, or ctx ends.
func (m *meter) probeUntilConfirmed(ctx context.Context) {
	for !m.confirmed {
		if m.pending == nil {
			if !clock.Sleep(ctx, m.pause) {
				return
			}
			m.pause = min(m.pause+roundPauseStep, maxRoundPause)
			m.pending = m.startRound(m.ctx, true)
		}
		select {
		case m.latest = <-m.pending:
			m.pending = nil
			var f fault.Findings
			judgeRound(&f, m.rule, m.latest)
			m.confirmed = f.IsEmpty()
		case <-ctx.Done():
			return
		}
	}
}

func (m *meter) Measure(ctx context.Context, d fault.Dose) (fault.Reading, fault.Answer, error) {
	m.rule = ruleOf(m.kind, d)
	m.probeUntilConfirmed(ctx)
	if m.b.Played { // the application's requests are counted until the fault ends
		<-ctx.Done()
	}

	s := samples{Rule: m.rule, Links: m.latest, Masked: !m.confirmed && m.hasTwin(1), Traffic: m.observeTraffic()}
	reading, answer, err := fault.Judge(judgeFault, s, d)
	m.unverified = !answer.Yes
	return reading, answer, err
}

// UnmetYet reports whether the latest Measure did not verify the fault. The nemesis then measures again soon.
func (m *meter) UnmetYet() bool { return m.unverified }

// hasTwin reports whether a link has more than own active faults with the measured fault's selectors and action.
func (m *meter) hasTwin(own int) bool {
	for _, s := range m.links {
		if m.b.countRules(s.link, s.rule) > own {
			return true
		}
	}
	return false
}

// observeTraffic returns what the proxies have seen of the application since the injection, or nil if it has no load.
func (m *meter) observeTraffic() *traffic {
	if !m.b.Played {
		return nil
	}
	seen := &traffic{Port: m.links[0].rule.Port, Others: callCounts{}}
	for _, s := range m.links {
		seen.add(s.counts, s.proxy.Counts(s.rule, m.firedAt))
		seen.addCalls(s.link, s.rule, s.calls, s.proxy.Calls())
	}
	return seen
}

func (m *meter) Healed(ctx context.Context) (fault.Reading, fault.Answer, error) {
	hadTwin := slices.ContainsFunc(m.links, func(l *linkState) bool { return l.sameRules > 0 })
	s := samples{Rule: m.rule, Masked: hadTwin && m.hasTwin(0)}
	if !s.Masked {
		s.Links = <-m.startRound(ctx, false)
		s.Traffic = m.observeTraffic()
	}
	return fault.JudgeHeal(judgeHeal, s)
}

func (m *meter) Close() error {
	m.cancel()
	m.running.Wait()
	for _, s := range m.links {
		if s.firstRound != nil {
			s.firstRound.close()
		}
	}
	return nil
}
