package requests

import (
	"slices"
	"testing"

	tp "brownout/internal/sys/tracepoint"
)

func TestRequestGoroutinesListsTheReadersOfUnansweredRequests(t *testing.T) {
	s := newEventScript()
	read := func(pid uint32, socket, goroutine uint64) {
		s.advanceMS(2).arrive(socket)
		s.addEvent(tp.Event{Kind: tp.Received, TID: pid, PID: pid, Socket: socket, Arg: s.time, Goroutine: goroutine})
	}
	read(7, 1, 0x100)
	read(7, 2, 0x200)
	s.write(7, 2)
	read(8, 3, 0x300)
	for range 6 { // messages without replies make a stream
		read(7, 4, 0x400)
	}
	if got := s.RequestGoroutines(7); !slices.Equal(got, []uint64{0x100}) {
		t.Errorf("got %#x, want only 0x100", got)
	}
}
