package httpproxy

import (
	"bytes"
	"time"
)

// maxReadAhead bounds the bytes that a readAhead holds. Later bytes wait in the socket.
const maxReadAhead = 4 << 20

// A readAhead keeps reading a caller's connection while a request is delayed, and records when the bytes arrived. The
// delay of a pipelined request therefore counts from its own arrival, not from the end of the previous delay.
type readAhead struct {
	src       *side
	held      []timedBytes
	heldBytes int
	arrival   time.Time // of the bytes that the latest Read returned
}

type timedBytes struct {
	data    []byte
	arrival time.Time
}

func (r *readAhead) Read(b []byte) (int, error) {
	if len(r.held) == 0 {
		n, err := r.src.Read(b)
		r.arrival = time.Now()
		return n, err
	}

	next := &r.held[0]
	n := copy(b, next.data)
	r.arrival = next.arrival
	r.heldBytes -= n
	next.data = next.data[n:]
	if len(next.data) == 0 {
		r.held = r.held[1:]
	}
	return n, nil
}

// fillUntil reads until the deadline, the end of the connection, or maxReadAhead.
func (r *readAhead) fillUntil(deadline time.Time) {
	if r.src.SetReadDeadline(deadline) != nil {
		return
	}
	defer r.src.SetReadDeadline(time.Time{})

	for in := r.src.in; r.heldBytes < maxReadAhead; {
		if _, err := in.Peek(1); err != nil {
			return // Read reports the end of the connection after the held bytes
		}
		data, _ := in.Peek(in.Buffered())
		r.held = append(r.held, timedBytes{bytes.Clone(data), time.Now()})
		r.heldBytes += len(data)
		_, _ = in.Discard(len(data))
	}
}
