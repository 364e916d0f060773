package faultfs

import (
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"
)

// A listener that waits in a raw system call must not keep the runtime from stopping the world.
func TestWaitingForFUSERequestsDoesNotBlockGarbageCollection(t *testing.T) {
	m := newTestMount(t, "")
	f := createFile(t, m.path("f"))
	const rawPoll = time.Minute
	m.send(serverRequest{RawPoll: rawPoll})

	collect := func(int) error {
		_, err := f.WriteAt([]byte{1}, 0) // after this request, a listener waits in a raw system call
		m.send(serverRequest{Collect: true})
		return err
	}
	if took := slices.Max(timeCalls(t, 3, collect)); took >= rawPoll/2 {
		t.Errorf("a collection took %v: it waited for the listener", took)
	}
}

// Each request wakes exactly one listener. If that wake-up were lost, the caller would wait forever.
func TestConcurrentRequestsAreAllServed(t *testing.T) { runInBothServerModes(t, checkRequestsServed) }

func checkRequestsServed(t *testing.T, m *testMount) {
	const callers, writesPerCaller = 3 * maxIdleListeners, 300
	var all sync.WaitGroup
	for c := range callers {
		f := createFile(t, m.path(fmt.Sprint(c)))
		all.Go(func() {
			for i := range writesPerCaller {
				if _, err := f.WriteAt([]byte{1}, int64(i)); err != nil {
					t.Error(err)
				}
				if i%50 == 0 {
					time.Sleep(2 * rawPollTimeout) // long enough for all listeners to go to sleep
				}
			}
		})
	}
	all.Wait()
	if n := m.stats().Ops[Write].N; n != callers*writesPerCaller {
		t.Errorf("%d writes came, want %d", n, callers*writesPerCaller)
	}
}
