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
func (h *leaseHistory) acquire(at int64, name string, token int64) *history.Op {
	return checktest.AppendOp(h, Acquire, at, at+1, history.OK, LeaseRequest{Holder: name, TTLMS: 1500},
		Acquisition{Acquired: true, Token: token, TTLMS: 2000, SlackMS: 500})
}

func (h *leaseHistory) renew(at int64, name string, held bool) *history.Op {
	return checktest.AppendOp(h, Renew, at, at+1, history.OK, LeaseRequest{Holder: name}, Renewal{Held: held})
}

func (h *leaseHistory) release(at int64, name string, outcome history.Outcome) *history.Op {
	return checktest.AppendOp(h, Release, at, at+1, outcome, LeaseRequest{Holder: name}, nil)
}

// addRefusalsAfterRelease releases lease "a", and adds acquires that are refused while inspects find the lock free.
func (h *leaseHistory) addRefusalsAfterRelease(times ...int64) {
	h.release(100, "a", history.OK)
	h.inspect(150, 3000, "")
	for i, at := range times {
		checktest.AppendOp(h, Acquire, at, at+1, history.OK, LeaseRequest{Holder: fmt.Sprint("r", i)}, Acquisition{})
	}
}

// inspect adds an inspect every 100 ms in [from, to]. Each finds the named holder, or a free lock if name is "".
func (h *leaseHistory) inspect(from, to int64, name string) (last *history.Op) {
	var found Inspection
	if name != "" {
		found.Holder = &name
	}
	for at := from; at <= to; at += 100 {
		last = checktest.AppendOp(h, Inspect, at, at+1, history.OK, nil, found)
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
		{"lock is free before the TTL ends", "lease ended early", nil, func(s *leaseHistory) { s.inspect(1900, 1900, "") }},
		{"another client acquires before the TTL ends", "two holders", nil, func(s *leaseHistory) { s.acquire(1900, "b", 6) }},
		{"two concurrent acquires succeed", "two holders", nil, func(s *leaseHistory) { s.acquire(0, "b", 6).Return = 5e6 }},
		{"renewal is denied before the TTL ends", "lease ended early", nil, func(s *leaseHistory) { s.renew(700, "a", false) }},
		{"a renewal is ignored", "lease ended early", nil, func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.inspect(2100, 2100, "")
		}},
		{"lock is free between two successful renewals", "lease ended early", nil, func(s *leaseHistory) {
			s.renew(1500, "a", true)
			s.renew(3000, "a", true)
			s.inspect(2500, 2500, "")
		}},
		{"slow inspect that returns after the TTL finds the lock free", "", nil, func(s *leaseHistory) { s.inspect(100, 100, "").Return = 2500e6 }},
		{"TTL starts when the renewal is sent", "", nil, func(s *leaseHistory) {
			s.renew(100, "a", true).Return = 1900e6
			s.inspect(2200, 2200, "")
		}},
		{"renewal is acknowledged after the TTL ends", "", nil, func(s *leaseHistory) {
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
		{"renewal just after an election may be lost", "", election(600), func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.inspect(2100, 2100, "")
		}},
		{"renewal long after an election must not be lost", "lease ended early", election(600), func(s *leaseHistory) {
			s.renew(1700, "a", true)
			s.inspect(2100, 2100, "")
		}},
		{"early expiry is allowed during a clock fault", "", fault("clock.offset", 500, 600), func(s *leaseHistory) { s.inspect(1000, 1000, "") }},
		{
			"early expiry is not allowed during a process kill", "lease ended early", fault("process.kill", 500, 600),
			func(s *leaseHistory) {
				s.inspect(1000, 1000, "")
			},
		},
		{"refused acquire holds the lock", "phantom holder", nil, func(s *leaseHistory) {
			checktest.AppendOp(s, Acquire, 3000, 3001, history.OK, LeaseRequest{Holder: "b"}, Acquisition{})
			s.inspect(3100, 3100, "b")
		}},
		{"timed-out acquire holds the lock", "", nil, func(s *leaseHistory) {
			checktest.AppendOp(s, Acquire, 3000, 3001, history.Unknown, LeaseRequest{Holder: "b"}, nil)
			s.inspect(9000, 11000, "b")
		}},
		{"never expires", "lease did not expire", nil, func(s *leaseHistory) { s.inspect(10, 4000, "a") }},
		{"expiry is late within the declared tolerance", "", nil, func(s *leaseHistory) { s.inspect(10, 3400, "a") }},
		{"election delays the expiry", "", election(1900), func(s *leaseHistory) {
			s.inspect(10, 5000, "a")
			s.inspect(5100, 5100, "")
		}},
		{"lease does not expire long after an election", "lease did not expire", election(1900), func(s *leaseHistory) { s.inspect(10, 6000, "a") }},
		{"partition delays the expiry", "", fault("net.partition", 1000, 8000), func(s *leaseHistory) {
			s.inspect(10, 9000, "a")
			s.inspect(9100, 9100, "")
		}},
		{
			"history ends too soon after a partition", "undecided", fault("net.partition", 1000, 8000),
			func(s *leaseHistory) {
				s.inspect(10, 9000, "a")
			},
		},
		{"period without replies delays the expiry", "", nil, func(s *leaseHistory) {
			s.inspect(10, 1000, "a")
			s.inspect(5000, 7000, "a")
			s.inspect(7100, 7100, "")
		}},
		{"timed-out renewal may extend the lease", "", nil, func(s *leaseHistory) {
			s.renew(700, "a", true).Outcome = history.Unknown
			s.inspect(10, 7000, "a")
		}},
		{"lease is held again after its release", "lease came back", nil, func(s *leaseHistory) {
			s.release(500, "a", history.OK)
			s.inspect(600, 600, "a")
		}},
		{"lease is held again after its expiry", "lease came back", nil, func(s *leaseHistory) {
			s.inspect(2100, 2100, "")
			s.inspect(2200, 2200, "a")
		}},
		{"later acquire gets a lower fencing token", "token fell", nil, func(s *leaseHistory) { s.acquire(3000, "b", 4) }},
		{"later acquire gets the same fencing token", "token reused", nil, func(s *leaseHistory) { s.acquire(3000, "b", 5) }},
		{"a slow acquire has a lower token", "", nil, func(s *leaseHistory) { s.acquire(-3000, "b", 4).Return = 5000e6 }},
		{"inspect reply has no holder field", "undecided", nil, func(s *leaseHistory) {
			checktest.AppendOp(s, Inspect, 10, 11, history.OK, nil, nil)
		}},
		{"no lease at all", "undecided", nil, func(s *leaseHistory) { *s = (*s)[:1]; (*s)[0].Outcome = history.Fail }},
		{"lease is never inspected", "undecided", nil, func(s *leaseHistory) { *s = (*s)[:1] }},
		{"holder name is used twice", "undecided", nil, func(s *leaseHistory) { s.acquire(3000, "a", 6) }},
		{"late expiry without a record of faults", "undecided", &Options{}, func(s *leaseHistory) { s.inspect(10, 4000, "a") }},
		{"a late renewal is acknowledged", "lease came back", nil, func(s *leaseHistory) {
			s.inspect(10, 1990, "a")
			s.inspect(2100, 2100, "")
			s.renew(2200, "a", true)
		}},
		{"late renewal is acknowledged just after an election", "", election(2000), func(s *leaseHistory) {
			s.inspect(10, 1990, "a")
			s.inspect(2100, 2100, "")
			s.renew(2200, "a", true)
		}},
		{"a free lock is refused", "free lock refused", nil, func(s *leaseHistory) { s.addRefusalsAfterRelease(1500) }},
		{"free lock is refused just after a release", "", nil, func(s *leaseHistory) { s.addRefusalsAfterRelease(400) }},
		{"free lock is refused to all concurrent acquires", "", nil, func(s *leaseHistory) { s.addRefusalsAfterRelease(1500, 1500) }},
		{"free lock is refused soon after an election", "", election(500), func(s *leaseHistory) { s.addRefusalsAfterRelease(1500) }},
		{"free lock is never granted after an election", "undecided", election(500), func(s *leaseHistory) { s.addRefusalsAfterRelease(900, 2500) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var s leaseHistory
			s.acquire(0, "a", 5)
			s.inspect(2, 2, "a")
			tt.addOps(&s)
			if report, got := checktest.RunChecker(t, s,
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
			if report, got := checktest.RunChecker(t, s, newMonitoredChecker()); (got == "") != correct ||
				got == "undecided" {
				t.Errorf("seed %d, leases that last %d ms: found %q: %+v", n, ttl, got, report)
			}
		}
	}
}

func BenchmarkLeaseCheck(b *testing.B) {
	checktest.Benchmark(b, simulateLockHistory(rand.New(rand.NewPCG(1, 0)), 1_000_000, 2000),
		newMonitoredChecker, 1_000_000)
}
