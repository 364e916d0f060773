package faultfs

import (
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestHangIsTimedOnlyWhileACallIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var book TallyBook
		book.SetRules(Rules{Faults: []Selection{{ID: 1, Op: Fsync}}})
		call, hang := Call{Op: Fsync, Own: true}, Decision{Hang: true}
		checkAfterASecond := func(want time.Duration) {
			t.Helper()
			time.Sleep(time.Second)
			if got := book.Read().Tallies[1].HungFor; got != want {
				t.Errorf("hung for %v, want %v", got, want)
			}
		}

		checkAfterASecond(0)
		receipt := book.Open(call)
		receipt.Begin(call, hang)
		checkAfterASecond(time.Second)
		receipt.Begin(call, hang)
		checkAfterASecond(2 * time.Second)

		receipt.End(call, hang, syscall.EINTR)
		receipt.End(call, hang, syscall.EINTR)
		checkAfterASecond(2 * time.Second)
	})
}
