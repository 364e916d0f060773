package httpproxy

import (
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
			if w := longest[id.Match]; w.Until.Sub(w.Since) != want || len(waiting) != wantWaiting {
				t.Errorf("the longest wait is %v, and %v still wait; want %v", w.Until.Sub(w.Since), waiting, want)
			}
		}
		first, second := make(chan struct{}), make(chan struct{})
		go p.countWait(&connection{}, id, first)
		time.Sleep(3 * time.Second)
		close(first)
		check(3*time.Second, 0)
		go p.countWait(&connection{}, id, second)
		time.Sleep(time.Second)
		check(3*time.Second, 1)
		time.Sleep(4 * time.Second)
		check(5*time.Second, 1)
		close(second)
	})
}
