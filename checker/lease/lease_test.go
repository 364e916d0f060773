package lease

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"brownout/checker"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

func newMonitoredChecker() checker.Checker { return New(Options{Monitored: true}) }

// A leaseHistory builds the history of one lock for a test. Times are in ms.
type leaseHistory []history.Op

// acquire adds a successful acquire with a TTL of 2 s, which the store declares may expire up to 500 ms late. Every
// operation of a leaseHistory takes 1 ms.
func (s *leaseHistory) acquire(at int64, name string, token int64) *history.Op {
	return checktest.Add(s, Acquire, at, at+1, history.OK, LeaseRequest{Holder: name, TTLMS: 1500},
		Acquisition{Acquired: true, Token: token, TTLMS: 2000, SlackMS: 500})
}

func (s *leaseHistory) renew(at int64, name string, held bool) *history.Op {
	return checktest.Add(s, Renew, at, at+1, history.OK, LeaseRequest{Holder: name}, Renewal{Held: held})
}

func (s *leaseHistory) release(at int64, name string, outcome history.Outcome) *history.Op {
	return checktest.Add(s, Release, at, at+1, outcome, LeaseRequest{Holder: name}, nil)
}

// addRefusalsAfterRelease releases lease "a", and adds acquires that are refused while inspects find the lock free.
func (s *leaseHistory) addRefusalsAfterRelease(times ...int64) {
	s.release(100, "a", history.OK)
	s.inspect(150, 3000, "")
	for i, at := range times {
		checktest.Add(s, Acquire, at, at+1, history.OK, LeaseRequest{Holder: fmt.Sprint("r", i)}, Acquisition{})
	}
}

// inspect adds an inspect every 100 ms in [from, to]. Each finds the named holder, or a free lock if name is "".
func (s *leaseHistory) inspect(from, to int64, name string) (last *history.Op) {
	var found Inspection
	if name != "" {
		found.Holder = &name
	}
	for at := from; at <= to; at += 100 {
		last = checktest.Add(s, Inspect, at, at+1, history.OK, nil, found)
	}
	return last
}

func TestLeaseCheckerDetectsExclusionExpiryTokenAndRefusalViolations(t *testing.T) {
	fault := func(kind string, from, to int64) *Options {
		opt := &Options{Monitored: true, Disturbed: []checker.Span{{Start: from * 1e6, End: to * 1e6}}}
		if kind == "clock.offset" {
			opt.ClockFaults = opt.Disturbed
		}
		return opt
	}
	election := func(at int64) *Options { return fault("", at, at) }
	for _, tt := range []struct {
		name, want string
		opt        *Options
		addOps     func(s *leaseHistory) // adds the operations after "a" acquired the lock at time 0 with token 5
	}{
		{"expires on time", "", nil, func(s *leaseHistory) { s.inspect(10, 1990, "a"); s.acquire(2000, "b", 6) }},
		{"free too soon", "lease ended early", nil, func(s *leaseHistory) { s.inspect(1900, 1900, "") }},
		{"taken too soon", "two holders", nil, func(s *leaseHistory) { s.acquire(1900, "b", 6) }},
		{"taken at once", "two holders", nil, func(s *leaseHistory) { s.acquire(0, "b", 6).Return = 5e6 }},
		{"denied too soon", "lease ended early", nil, func(s *leaseHistory) { s.renew(700, "a", false) }},
		{"a renewal is ignored", "lease ended early", nil, func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.inspect(2100, 2100, "")
		}},
		{"renewed after its end", "lease ended early", nil, func(s *leaseHistory) {
			s.renew(1500, "a", true)
			s.renew(3000, "a", true)
			s.inspect(2500, 2500, "")
		}},
		{"a slow reply proves nothing", "", nil, func(s *leaseHistory) { s.inspect(100, 100, "").Return = 2500e6 }},
		{"a TTL counts from the call", "", nil, func(s *leaseHistory) {
			s.renew(100, "a", true).Return = 1900e6
			s.inspect(2200, 2200, "")
		}},
		{"a renewal that came too late", "", nil, func(s *leaseHistory) {
			s.renew(1900, "a", true).Return = 2100e6
			s.inspect(2200, 2200, "")
		}},
		{"a renewal that timed out", "", nil, func(s *leaseHistory) {
			s.renew(700, "a", true).Outcome = history.Unknown
			s.inspect(2100, 2100, "")
		}},
		{"a release that timed out", "", nil, func(s *leaseHistory) {
			s.release(500, "a", history.Unknown)
			s.inspect(1000, 1000, "")
		}},
		{"a deposed leader's renewal", "", election(600), func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.inspect(2100, 2100, "")
		}},
		{"a deposed leader goes on", "lease ended early", election(600), func(s *leaseHistory) {
			s.renew(1700, "a", true)
			s.inspect(2100, 2100, "")
		}},
		{"a clock fault", "", fault("clock.offset", 500, 600), func(s *leaseHistory) { s.inspect(1000, 1000, "") }},
		{"another fault", "lease ended early", fault("process.kill", 500, 600), func(s *leaseHistory) {
			s.inspect(1000, 1000, "")
		}},
		{"a refused acquire holds", "phantom holder", nil, func(s *leaseHistory) {
			checktest.Add(s, Acquire, 3000, 3001, history.OK, LeaseRequest{Holder: "b"}, Acquisition{})
			s.inspect(3100, 3100, "b")
		}},
		{"an acquire that timed out holds", "", nil, func(s *leaseHistory) {
			checktest.Add(s, Acquire, 3000, 3001, history.Unknown, LeaseRequest{Holder: "b"}, nil)
			s.inspect(9000, 11000, "b")
		}},
		{"never expires", "lease did not expire", nil, func(s *leaseHistory) { s.inspect(10, 4000, "a") }},
		{"within the slack", "", nil, func(s *leaseHistory) { s.inspect(10, 3400, "a") }},
		{"an election extends it", "", election(1900), func(s *leaseHistory) {
			s.inspect(10, 5000, "a")
			s.inspect(5100, 5100, "")
		}},
		{"but not forever", "lease did not expire", election(1900), func(s *leaseHistory) { s.inspect(10, 6000, "a") }},
		{"a fault extends it", "", fault("net.partition", 1000, 8000), func(s *leaseHistory) {
			s.inspect(10, 9000, "a")
			s.inspect(9100, 9100, "")
		}},
		{"no time to expire", "undecided", fault("net.partition", 1000, 8000), func(s *leaseHistory) {
			s.inspect(10, 9000, "a")
		}},
		{"a stall extends it", "", nil, func(s *leaseHistory) {
			s.inspect(10, 1000, "a")
			s.inspect(5000, 7000, "a")
			s.inspect(7100, 7100, "")
		}},
		{"a lost renewal may arrive", "", nil, func(s *leaseHistory) {
			s.renew(700, "a", true).Outcome = history.Unknown
			s.inspect(10, 7000, "a")
		}},
		{"back after its release", "lease came back", nil, func(s *leaseHistory) {
			s.release(500, "a", history.OK)
			s.inspect(600, 600, "a")
		}},
		{"back after its expiry", "lease came back", nil, func(s *leaseHistory) {
			s.inspect(2100, 2100, "")
			s.inspect(2200, 2200, "a")
		}},
		{"a lower token", "token fell", nil, func(s *leaseHistory) { s.acquire(3000, "b", 4) }},
		{"the same token", "token reused", nil, func(s *leaseHistory) { s.acquire(3000, "b", 5) }},
		{"a slow acquire has a lower token", "", nil, func(s *leaseHistory) { s.acquire(-3000, "b", 4).Return = 5000e6 }},
		{"a client that names no holder", "undecided", nil, func(s *leaseHistory) {
			checktest.Add(s, Inspect, 10, 11, history.OK, nil, nil)
		}},
		{"no lease at all", "undecided", nil, func(s *leaseHistory) { *s = (*s)[:1]; (*s)[0].Outcome = history.Fail }},
		{"a lease that nobody looked at", "undecided", nil, func(s *leaseHistory) { *s = (*s)[:1] }},
		{"a name that is used twice", "undecided", nil, func(s *leaseHistory) { s.acquire(3000, "a", 6) }},
		{"a late expiry in a bare history", "undecided", &Options{}, func(s *leaseHistory) { s.inspect(10, 4000, "a") }},
		{"a late renewal is acknowledged", "lease came back", nil, func(s *leaseHistory) {
			s.inspect(10, 1990, "a")
			s.inspect(2100, 2100, "")
			s.renew(2200, "a", true)
		}},
		{"by a deposed leader", "", election(2000), func(s *leaseHistory) {
			s.inspect(10, 1990, "a")
			s.inspect(2100, 2100, "")
			s.renew(2200, "a", true)
		}},
		{"a free lock is refused", "free lock refused", nil, func(s *leaseHistory) { s.addRefusalsAfterRelease(1500) }},
		{"within the slack of a release", "", nil, func(s *leaseHistory) { s.addRefusalsAfterRelease(400) }},
		{"to all who race", "", nil, func(s *leaseHistory) { s.addRefusalsAfterRelease(1500, 1500) }},
		{"soon after a restart", "", election(500), func(s *leaseHistory) { s.addRefusalsAfterRelease(1500) }},
		{"and never granted again", "undecided", election(500), func(s *leaseHistory) { s.addRefusalsAfterRelease(900, 2500) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var s leaseHistory
			s.acquire(0, "a", 5)
			s.inspect(2, 2, "a")
			tt.addOps(&s)
			if report, got := checktest.Judge(t, s,
				New(*cmp.Or(tt.opt, &Options{Monitored: true}))); got != tt.want {
				t.Errorf("found %q, want %q: %+v", got, tt.want, report)
			}
		})
	}
}

// simulateLockHistory simulates a store that ends leases after ttl milliseconds, although it grants a TTL of 2000 ms.
// Requests and replies are delayed at random, and some time out.
func simulateLockHistory(random *rand.Rand, ops int, ttl int64) (s leaseHistory) {
	var holder string
	var now, expiry, token int64
	delay := func() int64 { return random.Int64N([]int64{3000, 300, 5}[min(random.IntN(30), 2)]) * 1e6 }
	for n := range ops {
		if now += 1 + random.Int64N(100); now >= expiry {
			holder = ""
		}
		var op *history.Op
		switch dice := random.IntN(100); {
		case dice < 20 && holder == "":
			holder, expiry, token = fmt.Sprint("h", n), now+ttl, token+1
			op = s.acquire(now, holder, token)
		case dice < 3 && token%2 == 0:
			op, expiry = s.renew(now, holder, true), now+ttl
		case dice < 4 && token%2 == 0:
			op, holder = s.release(now, holder, history.OK), ""
		default:
			op = s.inspect(now, now, holder)
		}
		if op.Call, op.Return = op.Call-delay(), op.Return+delay(); random.IntN(300) == 0 {
			op.Outcome = history.Unknown
		}
	}
	return s
}

func TestGeneratedLeaseHistoriesFailOnlyIfLeasesEndTooEarlyOrTooLate(t *testing.T) {
	for n := range uint64(40) {
		for ttl, correct := range map[int64]bool{2000: true, 3000: true, 1000: false, 20_000: false} {
			if !correct && n >= 5 {
				continue
			}
			s := simulateLockHistory(rand.New(rand.NewPCG(n, 0)), 1000, ttl)
			if report, got := checktest.Judge(t, s, newMonitoredChecker()); (got == "") != correct ||
				got == "undecided" {
				t.Errorf("seed %d, leases that last %d ms: found %q: %+v", n, ttl, got, report)
			}
		}
	}
}

func BenchmarkLeaseCheck(b *testing.B) {
	checktest.Benchmark(b, simulateLockHistory(rand.New(rand.NewPCG(1, 0)), 1_000_000, 2000), newMonitoredChecker, 1_000_000)
}
