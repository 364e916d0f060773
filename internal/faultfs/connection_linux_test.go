package faultfs

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// A listener that waits in a raw system call must not keep the runtime from stopping the world.
func TestTheServerCanCollectGarbage(t *testing.T) {
	m := mountFor(t, "")
	f := create(t, m.path("f"))
	collect := func(int) error {
		_, err := f.WriteAt([]byte{1}, 0) // after this request, a listener waits in a raw system call
		m.order(order{Collect: true})
		return err
	}
	for end := time.Now().Add(time.Minute); timed(t, 1, collect)[0] >= quietFor; {
		if time.Now().After(end) {
			t.Fatal("every collection takes as long as a goroutine listens quietly")
		}
	}
}

// Each request wakes exactly one listener. If that wake-up were lost, the caller would wait forever.
func TestNoRequestIsLost(t *testing.T) { alsoLean(t, noRequestIsLost) }

func noRequestIsLost(t *testing.T, m *mounted) {
	const callers, each = 3 * spare, 300
	var all sync.WaitGroup
	for c := range callers {
		f := create(t, m.path(fmt.Sprint(c)))
		all.Go(func() {
			for i := range each {
				if _, err := f.WriteAt([]byte{1}, int64(i)); err != nil {
					t.Error(err)
				}
				if i%50 == 0 {
					time.Sleep(2 * quietFor) // long enough for all listeners to go to sleep
				}
			}
		})
	}
	all.Wait()
	if n := m.stats().Ops[Write].N; n != callers*each {
		t.Errorf("%d writes came, want %d", n, callers*each)
	}
}
