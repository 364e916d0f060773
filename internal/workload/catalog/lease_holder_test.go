package catalog

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"brownout/checker"
	"brownout/checker/lease"
	"brownout/internal/history"
	"brownout/internal/plan"
)

// A lockService is an in-memory lock store with one defect. It also acts as the session of all holders, and runs in
// simulated time.
type lockService struct {
	Session
	defect    string
	startTime time.Time

	mu        sync.Mutex
	locks     map[string]leaseGrant
	token     int64
	restarted bool
	ops       []history.Op
}

func (s *lockService) Now() time.Duration { return time.Since(s.startTime) }

func (s *lockService) Stage() Stage {
	if s.Now() < 8*time.Second {
		return Loading
	}
	return Draining
}

func (*lockService) Sleep(ctx context.Context, d time.Duration) bool {
	time.Sleep(d)
	return ctx.Err() == nil
}

func (s *lockService) Do(_ context.Context, req history.Request, _ time.Duration) (history.Op, history.Reply) {
	time.Sleep(time.Microsecond)
	op := history.Op{Kind: req.Kind, Key: req.Key, Outcome: history.OK, Call: int64(s.Now())}
	time.Sleep(time.Millisecond)
	s.mu.Lock()
	defer s.mu.Unlock()
	reply := Encode(s.apply(req))
	op.ID = int64(len(s.ops))
	op.Return = int64(s.Now()) + op.ID%1000 // as with a real clock, no two replies have the same time
	op.Data = history.Payload(req.Kind, req.Data, reply)
	s.ops = append(s.ops, op)
	return op, history.Reply{Data: reply}
}

// A holderSession is the session of one holder. Its requests reach the store at times that no other holder uses, so
// that their order does not depend on Go's scheduler.
type holderSession struct {
	*lockService
	index int
}

func (h holderSession) Do(ctx context.Context, req history.Request, d time.Duration) (history.Op, history.Reply) {
	const round = 100 * time.Nanosecond // has one nanosecond for each holder
	time.Sleep(round - h.Now()%round + time.Duration(h.index))
	return h.lockService.Do(ctx, req, d)
}

// currentHolder returns the name of the lease that holds the lock, or "" if the lock is free. It simulates one restart
// of the store after 4 s.
func (s *lockService) currentHolder(key string) string {
	if !s.restarted && s.Now() > 4*time.Second {
		s.restarted = true
		switch s.defect {
		case "forgets locks":
			clear(s.locks)
		case "forgets tokens":
			s.token = 0
		}
	}
	g := s.locks[key]
	if s.defect == "expires early" {
		g.ttl -= g.ttl / 10
	}
	if s.Now() < g.expiry() || s.defect == "never expires" {
		return g.name
	}
	return ""
}

func (s *lockService) apply(req history.Request) any {
	holder := s.currentHolder(req.Key)
	last := s.locks[req.Key].name
	g := leaseGrant{name: LeaseOf(req).Holder, ttl: 2 * time.Second, renewedAt: s.Now()}
	switch req.Kind {
	case Acquire:
		if holder != "" || (s.defect == "wedges" && s.restarted) || (s.defect == "blocks after expiry" && last != "") {
			return Acquisition{}
		}
		if s.defect == "races" || (s.defect == "races after expiry" && last != "") {
			s.mu.Unlock()
			time.Sleep(10 * time.Microsecond)
			s.mu.Lock()
		}
		s.locks[req.Key] = g
		s.token++
		return Acquisition{Acquired: true, Token: s.token}
	case Renew:
		held := holder == g.name || (s.defect == "revives" && last == g.name) || (s.defect == "steals" && holder != "")
		if held && s.defect != "ignores renewals" {
			s.locks[req.Key] = g
		}
		return Renewal{Held: held}
	case Release:
		if (holder == g.name && s.defect != "ignores releases") || s.defect == "anyone releases" {
			delete(s.locks, req.Key)
		}
		return nil
	default:
		return Inspection{Holder: &holder}
	}
}

func TestLeaseWorkloadDetectsLockBugs(t *testing.T) {
	for defect, want := range map[string]string{
		"none":                "",
		"never expires":       "expires",
		"expires early":       "exclusive",
		"ignores renewals":    "exclusive",
		"revives":             "expires",
		"steals":              "exclusive",
		"anyone releases":     "exclusive",
		"races":               "exclusive",
		"races after expiry":  "exclusive",
		"ignores releases":    "expires",
		"forgets locks":       "exclusive",
		"forgets tokens":      "fenced",
		"wedges":              "available",
		"blocks after expiry": "available",
	} {
		for runSeed := range uint64(3) {
			synctest.Test(t, func(t *testing.T) {
				for _, f := range runHoldersAndCheck(t, defect, runSeed) {
					missed := f.Name == want && f.Verdict != checker.Illegal
					if missed || (want == "" && (f.Verdict != checker.OK || strings.Contains(f.Why, "not tried"))) {
						t.Errorf("defect %q, seed %d: %s is %s: %s", defect, runSeed, f.Name, f.Verdict, f.Why)
					}
				}
			})
		}
	}
}

// runHoldersAndCheck runs the default lease holders against a store with the given defect, and checks their history.
func runHoldersAndCheck(t *testing.T, defect string, runSeed uint64) []checker.Finding {
	ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
	defer cancel()
	s := &lockService{defect: defect, startTime: time.Now(), locks: map[string]leaseGrant{}}
	load := plan.Load{Keys: int(leaseWorkload.Keys), Settings: leaseWorkload.WithDefaults(nil)}
	var running sync.WaitGroup
	for i, actor := range newLeaseActors(load, runSeed) {
		running.Go(func() { actor(ctx, holderSession{s, i}) })
	}
	running.Wait()
	c := lease.New(lease.Options{Monitored: true})
	defer c.Close()
	for i := range s.ops {
		c.Add(&s.ops[i])
	}
	findings, err := c.Findings(t.Context(), checker.Options{})
	if err != nil || len(findings) != 4 {
		t.Fatalf("findings %+v, error %v", findings, err)
	}
	return findings
}
