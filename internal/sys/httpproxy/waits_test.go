package httpproxy

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestLongestWaitIncludesCallersThatHaveGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &Proxy{ledger: ledger{}}
		id := RuleID{Match{Caller: "web", Port: 80}, DropReply}
		check := func(want time.Duration, wantWaiting int) {
			t.Helper()
			synctest.Wait()
			longest, waiting := p.LongestWaits()
			if w := longest[id.Match][0]; w.Until.Sub(w.Since) != want || len(waiting) != wantWaiting {
				t.Errorf("the longest wait is %v, and %v still wait; want %v", w.Until.Sub(w.Since), waiting, want)
			}
		}
		first := p.startWait(&connection{}, id)
		time.Sleep(3 * time.Second)
		first.end(true)
		check(3*time.Second, 0)
		p.startWait(&connection{}, id)
		time.Sleep(time.Second)
		check(3*time.Second, 1)
		time.Sleep(4 * time.Second)
		check(5*time.Second, 1)
	})
}

// onlyWait returns the proxy's one wait, which must have ended.
func (f fixture) onlyWait(t *testing.T) Wait {
	t.Helper()
	longest, waiting := f.LongestWaits()
	waits := slices.Concat(slices.Collect(maps.Values(longest))...)
	if len(waits) != 1 || len(waiting) > 0 {
		t.Fatalf("the waits are %v, and %v still wait", waits, waiting)
	}
	return waits[0]
}

func TestHTTP1WaitRecordsWhoEndedIt(t *testing.T) {
	for _, reply := range []string{ok, "HTTP/1.1 200 OK\r\n" + chunked} {
		for _, givesUp := range []bool{false, true} {
			f := startProxy(t)
			id := f.inject(HTTP, "/pay", DropReply, Rule{})
			caller, callee := f.connect(t)
			caller.send(pay)
			callee.expect(pay)
			callee.send(reply)
			f.awaitCounts(t, id, 1, 1)

			if givesUp {
				caller.Close()
			} else {
				f.ResetConnections()
			}
			f.awaitCounts(t, id, 1, 0)
			if w := f.onlyWait(t); w.GaveUp != givesUp {
				t.Errorf("%q: GaveUp = %t", reply, w.GaveUp)
			}
		}
	}
}
