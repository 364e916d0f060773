package lease

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"brownout/checker"
	"brownout/checker/internal/anomaly"
	"brownout/checker/internal/checktest"
	"brownout/internal/history"
)

// ms is a millisecond on a history's clock.
const ms = int64(time.Millisecond)

// grantOfA is the step that describes the acquire with which each history of a leaseCase begins.
const grantOfA = "1ms n1: acquire of a granted for 2s with token 5"

// A leaseCase is a history that begins when "a" acquires the lock k0 at time 0 with token 5. The TTL is 2 s, which the
// checker applies with a tolerance of 22 ms, and the store declares a slack of 500 ms.
type leaseCase struct {
	name   string
	opt    *Options              // nil for a monitored run without faults
	addOps func(s *leaseHistory) // adds the operations after the acquire
	want   []string              // see describeProblems
}

func runLeaseCases(t *testing.T, cases []leaseCase) {
	t.Helper()
	for _, tt := range cases {
		t.Run(tt.name, func(t *testing.T) {
			var s leaseHistory
			s.acquire(0, "a", 5)
			tt.addOps(&s)
			report, _ := checktest.RunChecker(t, s, New(*cmp.Or(tt.opt, &Options{Monitored: true})))
			assertLines(t, describeProblems(report), tt.want)
		})
	}
}

// describeProblems returns a line for each undecided finding, for each violation and for each step of a violation.
func describeProblems(report []checker.Finding) (lines []string) {
	for _, f := range report {
		if f.Verdict == checker.Unknown {
			lines = append(lines, cmp.Or(f.Code, "unknown")+": "+f.Why)
		}
		for _, c := range f.Conflicts {
			lines = append(lines, c.Label+": "+c.Summary())
			for _, step := range c.Steps {
				lines = append(lines, fmt.Sprint(time.Duration(step.At), " ", step.Text))
			}
		}
	}
	return lines
}

func assertLines(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// faultDuring returns the options of a monitored run with one fault or election. Times are in ms.
func faultDuring(from, to int64) *Options {
	return &Options{Monitored: true, Disturbed: []checker.Span{{Start: from * ms, End: to * ms}}}
}

// clockFaultDuring returns the options of a monitored run in which a clock of the store was wrong. Times are in ms.
func clockFaultDuring(from, to int64) *Options {
	return &Options{Monitored: true, ClockFaults: []checker.Span{{Start: from * ms, End: to * ms}}}
}

// acquireWithReply adds an acquire that requests a TTL of 2 s and gets the given reply.
func (h *leaseHistory) acquireWithReply(at int64, name string, reply any) *history.Op {
	return checktest.AppendOp(h, Acquire, at, at+1, history.OK, LeaseRequest{Holder: name, TTLMS: 2000}, reply)
}

// refuse adds an acquire that the store refuses.
func (h *leaseHistory) refuse(at int64, name string) *history.Op {
	return h.acquireWithReply(at, name, Acquisition{})
}

// failAcquire adds an acquire that ends with the error "no quorum".
func (h *leaseHistory) failAcquire(at int64, name string, outcome history.Outcome) {
	op := h.acquireWithReply(at, name, nil)
	op.Outcome = outcome
	op.Error = "no quorum"
}

// findFree adds an inspect that finds the lock free.
func (h *leaseHistory) findFree(at int64) *history.Op { return h.inspect(at, at, "") }

// findHolder adds an inspect that finds the named holder.
func (h *leaseHistory) findHolder(at int64, name string) *history.Op { return h.inspect(at, at, name) }

// removeSlack replaces the history with an acquire of "a" from a store that declares no slack.
func (h *leaseHistory) removeSlack() {
	*h = nil
	h.acquireWithReply(0, "a", Acquisition{Acquired: true, Token: 5})
}

func TestLeaseMustLastForItsTTL(t *testing.T) {
	deniedAt701 := []string{
		"lease ended early: a was to hold k0 until 2s, but was gone at 0.701s",
		grantOfA,
		"701ms n1: renew of a found the lease gone",
	}
	freeAt1977 := []string{
		"lease ended early: a was to hold k0 until 2s, but was gone at 1.977s",
		grantOfA,
		"1.977s n1: inspect found the lock free",
	}
	takenAt701 := []string{
		"two holders: a was to hold k0 until 2s, but b acquired it at 0.701s",
		grantOfA,
		"701ms n1: acquire of b granted for 2s with token 6",
	}
	runLeaseCases(t, []leaseCase{
		{"lock is free just before the tolerance", nil, func(s *leaseHistory) { s.findFree(1976) }, freeAt1977},
		{"lock is free exactly at the tolerance", nil, func(s *leaseHistory) { s.findFree(1977) }, nil},
		{"another client acquires the lock", nil, func(s *leaseHistory) { s.acquire(700, "b", 6) }, takenAt701},
		{"two renewals are denied", nil, func(s *leaseHistory) {
			s.renew(700, "a", false)
			s.renew(800, "a", false)
		}, deniedAt701},
		{"renewal is denied before another client acquires", nil, func(s *leaseHistory) {
			s.renew(700, "a", false)
			s.acquire(800, "b", 6)
		}, deniedAt701},
		{"renewal is denied after another client acquired", nil, func(s *leaseHistory) {
			s.acquire(700, "b", 6)
			s.renew(800, "a", false)
		}, takenAt701},
		{"renewal is denied while another client acquires", nil, func(s *leaseHistory) {
			s.acquire(700, "b", 6)
			s.renew(700, "a", false)
		}, takenAt701},
		{"release is sent as the inspect returns", nil, func(s *leaseHistory) {
			s.findFree(1976)
			s.release(1977, "a", history.OK)
		}, nil},
		{"release is sent after the inspect returned", nil, func(s *leaseHistory) {
			s.findFree(1976)
			s.release(1978, "a", history.OK)
		}, freeAt1977},
		{"timed-out acquire has no guarantee", nil, func(s *leaseHistory) {
			s.failAcquire(3000, "b", history.Unknown)
			s.findHolder(3100, "b")
			s.findFree(3200)
		}, nil},
		{"refused acquire holds the lock", nil, func(s *leaseHistory) {
			s.refuse(3000, "b")
			s.findHolder(3100, "b")
		}, []string{
			"phantom holder: b held k0 although its acquire was refused",
			"3.001s n1: acquire of b refused",
			"3.101s n1: inspect found b",
		}},
	})
}

func TestTimelyRenewalExtendsTheLease(t *testing.T) {
	secondRenewalIgnored := []string{
		"lease ended early: a was to hold k0 until 5s, but was gone at 4.501s",
		grantOfA,
		"3s n1: renew of a sent and acknowledged",
		"4.501s n1: inspect found the lock free",
	}
	runLeaseCases(t, []leaseCase{
		{"each renewal extends the previous one", nil, func(s *leaseHistory) {
			s.renew(1500, "a", true)
			s.renew(3000, "a", true)
			s.findFree(4500)
		}, secondRenewalIgnored},
		{"renewals are recorded out of order", nil, func(s *leaseHistory) {
			s.renew(3000, "a", true)
			s.renew(1500, "a", true)
			s.findFree(4500)
		}, secondRenewalIgnored},
		{"renewal returns just before the lease may expire", nil, func(s *leaseHistory) {
			s.renew(1976, "a", true)
			s.findFree(2500)
		}, []string{
			"lease ended early: a was to hold k0 until 3.976s, but was gone at 2.501s",
			grantOfA,
			"1.976s n1: renew of a sent and acknowledged",
			"2.501s n1: inspect found the lock free",
		}},
		{"renewal returns when the lease may expire", nil, func(s *leaseHistory) {
			s.renew(1977, "a", true)
			s.findFree(2500)
		}, nil},
		{"renewal returns with the inspect that finds the lock free", nil, func(s *leaseHistory) {
			s.renew(300, "a", true)
			s.findFree(300)
		}, []string{
			"lease ended early: a was to hold k0 until 2.3s, but was gone at 0.301s",
			grantOfA,
			"300ms n1: renew of a sent and acknowledged",
			"301ms n1: inspect found the lock free",
		}},
		{"renewal after an early end is a violation of its own", nil, func(s *leaseHistory) {
			s.findFree(300)
			s.renew(400, "a", true)
		}, []string{
			"lease ended early: a was to hold k0 until 2s, but was gone at 0.301s",
			grantOfA,
			"301ms n1: inspect found the lock free",
			"lease came back: a renewed k0 at 0.4s, after it had ended at 0.301s",
			"301ms n1: inspect found the lock free",
			"401ms n1: renew of a acknowledged",
		}},
		// A deposed leader may have acknowledged the first renewal, but the second shows that the lease had survived.
		{"later renewal confirms a renewal just after an election", faultDuring(600, 600), func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.findFree(1977)
			s.renew(2200, "a", true)
		}, []string{
			"lease ended early: a was to hold k0 until 4.2s, but was gone at 1.978s",
			grantOfA,
			"1.978s n1: inspect found the lock free",
			"2.2s n1: renew of a sent and acknowledged",
		}},
	})
}

// The verdict is undecided only if a deposed leader may have acknowledged the renewal.
func TestLostLeaseRenewalIsUndecidedIfALeaderChangeCouldExplainIt(t *testing.T) {
	runLeaseCases(t, []leaseCase{
		{"lease ends with its first TTL", &Options{}, func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.findFree(1977)
		}, []string{
			"needs_monitoring: exclusion undecided: a lost k0 at 1.978s in spite of a renewal, " +
				"which a fault or an election would explain",
		}},
		{"lease ends before its first TTL", &Options{}, func(s *leaseHistory) {
			s.renew(700, "a", true)
			s.findFree(1976)
		}, []string{
			"lease ended early: a was to hold k0 until 2.7s, but was gone at 1.977s",
			grantOfA,
			"700ms n1: renew of a sent and acknowledged",
			"1.977s n1: inspect found the lock free",
		}},
		{"store declares no slack", &Options{}, func(s *leaseHistory) {
			s.removeSlack()
			s.renew(700, "a", true)
			s.findFree(1977)
		}, []string{
			"lease ended early: a was to hold k0 until 2.7s, but was gone at 1.978s",
			grantOfA,
			"700ms n1: renew of a sent and acknowledged",
			"1.978s n1: inspect found the lock free",
		}},
	})
}

// The store must have had a whole TTL without a fault or an election in which to expire the lease.
func TestLeaseMustExpireAfterItsTTL(t *testing.T) {
	// The lease may last for 3522 ms after the acquire returned. That is the sum of the TTL, the clock tolerance, the
	// store's declared expiry delay and 1 s of grace.
	holdPastLimit := func(s *leaseHistory) { s.inspect(24, 3524, "a") }
	notExpired := []string{
		"lease did not expire: a still held k0 3.52s after its last renewal, with a TTL of 2s",
		grantOfA,
		"3.525s n1: inspect found a",
	}
	disturbed := []string{
		"unknown: expiry undecided: a still held k0 at 3.524s, " +
			"but the store had no undisturbed TTL in which to expire it",
	}
	runLeaseCases(t, []leaseCase{
		{"lease is held exactly at the limit", nil, func(s *leaseHistory) { s.inspect(23, 3523, "a") }, nil},
		{"lease is held just past the limit", nil, holdPastLimit, notExpired},
		{"fault begins after the limit", faultDuring(3524, 4000), holdPastLimit, notExpired},
		{"fault interrupts the TTL", faultDuring(1000, 2000), holdPastLimit, disturbed},
		{"clock is wrong during the TTL", clockFaultDuring(1000, 2000), holdPastLimit, nil},
		{"faults are not monitored", &Options{}, holdPastLimit, []string{
			"needs_monitoring: expiry undecided: a still held k0 at 3.524s, which a fault or an election would explain",
		}},
		{"failed inspect interrupts the TTL", nil, func(s *leaseHistory) {
			holdPastLimit(s)
			checktest.AppendOp(s, Inspect, 1000, 1010, history.Fail, nil, nil)
		}, disturbed},
		{"lease is released after a fault delayed its expiry", faultDuring(1000, 2000), func(s *leaseHistory) {
			holdPastLimit(s)
			s.release(3600, "a", history.OK)
		}, nil},
		{"limit counts from the last renewal", nil, func(s *leaseHistory) {
			s.renew(100, "a", true)
			s.renew(200, "a", true)
			s.inspect(301, 4001, "a")
		}, []string{
			"lease did not expire: a still held k0 3.8s after its last renewal, with a TTL of 2s",
			grantOfA,
			"201ms n1: last renew of a acknowledged",
			"4.002s n1: inspect found a",
		}},
	})
}

func TestEndedLeaseMustNotHoldTheLockAgain(t *testing.T) {
	runLeaseCases(t, []leaseCase{
		{"inspect is sent as the release returns", nil, func(s *leaseHistory) {
			s.release(100, "a", history.OK)
			s.findHolder(101, "a")
		}, nil},
		{"inspect is sent after the release returned", nil, func(s *leaseHistory) {
			s.release(100, "a", history.OK)
			s.findHolder(102, "a")
		}, []string{
			"lease came back: a held k0 at 0.102s, after it had ended at 0.101s",
			grantOfA,
			"101ms n1: release of a acknowledged",
			"103ms n1: inspect found a",
		}},
		{"inspect is sent as the expiry is observed", nil, func(s *leaseHistory) {
			s.findFree(2100)
			s.findHolder(2101, "a")
		}, nil},
		{"inspect is sent after the expiry was observed", nil, func(s *leaseHistory) {
			s.findFree(2100)
			s.findHolder(2102, "a")
		}, []string{
			"lease came back: a held k0 at 2.102s, after it had ended at 2.101s",
			grantOfA,
			"2.101s n1: inspect found the lock free",
			"2.103s n1: inspect found a",
		}},
	})
}

func TestEndedLeaseMustNotBeRenewed(t *testing.T) {
	expire := func(s *leaseHistory) {
		s.inspect(100, 1900, "a")
		s.findFree(2000)
	}
	renewLate := func(s *leaseHistory) {
		expire(s)
		s.renew(2002, "a", true)
	}
	renewedLate := []string{
		"lease came back: a renewed k0 at 2.002s, after it had ended at 2.001s",
		"2.001s n1: inspect found the lock free",
		"2.003s n1: renew of a acknowledged",
	}
	runLeaseCases(t, []leaseCase{
		{"renewal is sent as the expiry is observed", nil, func(s *leaseHistory) {
			expire(s)
			s.renew(2001, "a", true)
		}, nil},
		{"renewal is sent after the expiry was observed", nil, renewLate, renewedLate},
		{"clock was wrong during the lease", clockFaultDuring(500, 600), renewLate, nil},
		{"election was twice the slack ago", faultDuring(1002, 1002), renewLate, nil},
		{"election was more than twice the slack ago", faultDuring(1001, 1001), renewLate, renewedLate},
		{"fault is no excuse for a store without slack", faultDuring(1000, 3000), func(s *leaseHistory) {
			s.removeSlack()
			renewLate(s)
		}, renewedLate},
		{"elections are not monitored", &Options{}, renewLate, []string{
			"needs_monitoring: expiry undecided: a renewed k0 at 2.002s, after it had ended at 2.001s, " +
				"which a fault or an election would explain",
		}},
		{"timed-out release may have freed the lock", nil, func(s *leaseHistory) {
			renewLate(s)
			s.release(2000, "a", history.Unknown)
		}, nil},
		{"timed-out release came too late to have freed the lock", nil, func(s *leaseHistory) {
			renewLate(s)
			s.release(2001, "a", history.Unknown)
		}, renewedLate},
		{"renewal follows a release by exactly the slack", nil, func(s *leaseHistory) {
			s.release(100, "a", history.OK)
			s.findFree(300)
			s.renew(601, "a", true)
		}, nil},
		{"renewal follows a release by more than the slack", nil, func(s *leaseHistory) {
			s.release(100, "a", history.OK)
			s.findFree(300)
			s.renew(602, "a", true)
		}, []string{
			"lease came back: a renewed k0 at 0.602s, after it had ended at 0.101s",
			"101ms n1: release of a acknowledged",
			"603ms n1: renew of a acknowledged",
		}},
	})
}

func TestFencingTokenMustExceedThoseOfAllEarlierGrants(t *testing.T) {
	runLeaseCases(t, []leaseCase{
		{"token is above the first but below the highest", nil, func(s *leaseHistory) {
			s.acquire(3000, "b", 7)
			s.acquire(6000, "c", 6)
		}, []string{
			"token fell: c acquired k0 with token 6, after b had token 7",
			"3.001s n1: acquire of b granted for 2s with token 7",
			"6.001s n1: acquire of c granted for 2s with token 6",
		}},
		{"old token is reused after a higher one", nil, func(s *leaseHistory) {
			s.acquire(3000, "b", 7)
			s.acquire(6000, "c", 5)
		}, []string{
			"token reused: c acquired k0 with token 5, after a had token 5",
			grantOfA,
			"6.001s n1: acquire of c granted for 2s with token 5",
		}},
		{"token is reused and then falls to 0", nil, func(s *leaseHistory) {
			s.acquire(3000, "b", 5)
			s.acquireWithReply(6000, "c", map[string]any{"acquired": true, "token": 0})
		}, []string{
			"token reused: b acquired k0 with token 5, after a had token 5",
			grantOfA,
			"3.001s n1: acquire of b granted for 2s with token 5",
			"token fell: c acquired k0 with token 0, after a had token 5",
			grantOfA,
			"6.001s n1: acquire of c granted for 2s with token 0",
		}},
		{"rising tokens are recorded out of order", nil, func(s *leaseHistory) {
			s.acquire(9000, "d", 8)
			s.acquire(6000, "c", 7)
			s.acquire(3000, "b", 6)
		}, nil},
		{"acquire is sent as a slow one returns", nil, func(s *leaseHistory) {
			s.acquire(3000, "b", 7).Return = 6000 * ms
			s.acquire(6000, "c", 6)
		}, nil},
		{"refusal carries the token of the holder", nil, func(s *leaseHistory) {
			s.acquireWithReply(100, "b", Acquisition{Token: 5})
		}, nil},
		{"grant without a token breaks only exclusion", nil, func(s *leaseHistory) {
			s.acquireWithReply(100, "b", Acquisition{Acquired: true})
		}, []string{
			"two holders: a was to hold k0 until 2s, but b acquired it at 0.101s",
			grantOfA,
			"101ms n1: acquire of b granted for 2s",
		}},
	})
}

func TestMalformedLeaseHistoryIsUndecidedAndNamesItsFirstProblem(t *testing.T) {
	addForeignOp := func(s *leaseHistory) { checktest.AppendOp(s, history.Publish, 10, 11, history.OK, nil, nil) }
	foreignOp := []string{"unknown: publish (op 2) is not a lease operation"}
	runLeaseCases(t, []leaseCase{
		{"operation of another workload", nil, addForeignOp, foreignOp},
		{"acquire reply lacks its result", nil, func(s *leaseHistory) { s.acquireWithReply(10, "b", nil) }, []string{
			`unknown: the reply to acquire (op 2) needs "acquired", true or false in its data, but has no data`,
		}},
		{"inspect reply lacks the holder", nil, func(s *leaseHistory) {
			checktest.AppendOp(s, Inspect, 10, 11, history.OK, nil, Renewal{})
		}, []string{
			`unknown: the reply to inspect (op 2) needs "holder", a string or null in its data, but has {"held":false}`,
		}},
		{"request lacks the holder", nil, func(s *leaseHistory) { s.renew(10, "", true) }, []string{
			`unknown: renew (op 2) needs "holder" in its request`,
		}},
		{"holder of a grant is reused", nil, func(s *leaseHistory) { s.acquire(3000, "a", 6) }, []string{
			"unknown: acquire (op 2) reuses the holder a; give each lease a name of its own",
		}},
		{"holder of a refusal may be reused", nil, func(s *leaseHistory) {
			s.refuse(100, "b")
			s.acquire(3000, "b", 6)
		}, nil},
		{"grant lacks a TTL", nil, func(s *leaseHistory) {
			checktest.AppendOp(s, Acquire, 3000, 3001, history.OK, LeaseRequest{Holder: "b"},
				Acquisition{Acquired: true})
		}, []string{`unknown: acquire (op 2) needs a positive "ttl_ms" in its request or reply`}},
		{"more problems follow the first", nil, func(s *leaseHistory) {
			addForeignOp(s)
			s.acquireWithReply(20, "b", nil)
			checktest.AppendOp(s, Inspect, 30, 31, history.OK, nil, nil)
			s.renew(40, "", true)
		}, foreignOp},
	})
}

// The code NeedsMonitoring is set only if the times of faults and elections would decide the finding.
func TestUndecidedCheckSaysWhetherKnowingTheFaultTimesWouldDecideIt(t *testing.T) {
	var g guaranteeCheck
	g.markUnmonitored("late expiry")
	if f := g.finding(anomaly.Check{}); f.Verdict != checker.Unknown || f.Code != checker.NeedsMonitoring {
		t.Errorf("after an unmonitored anomaly: %+v", f)
	}
	g.markUndecided("never granted")
	if f := g.finding(anomaly.Check{}); f.Verdict != checker.Unknown || f.Code != "" || f.Why != "never granted" {
		t.Errorf("after an anomaly that monitoring would not decide: %+v", f)
	}
	g.markUnmonitored("late expiry")
	g.Add("free lock refused", func() (string, []checker.Step) { return "", nil })
	if f := g.finding(anomaly.Check{}); f.Verdict != checker.Illegal || f.Code != "" {
		t.Errorf("after a violation: %+v", f)
	}
}
