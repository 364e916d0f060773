// Package kvload is a closed-loop load generator for the Redis protocol that uses little CPU. It measures maximum
// throughput; for latency under an open-loop load, use internal/workload.
package kvload

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// A Spec describes the load that [Run] generates.
type Spec struct {
	Conns   []net.Conn                       // connections; each pipelines the commands of its clients
	Clients int                              // number of clients; at least one per connection
	Command func(buf []byte, i int64) []byte // appends command i to buf
	// Want is the required prefix of every reply, such as "+OK". If it is empty, any reply but an error is accepted.
	Want  string
	Count int64         // number of commands to send; if 0, the load runs for Warm plus Time
	Warm  time.Duration // warm-up time, which is not measured
	// Time is how long the load is measured if Count is 0.
	Time time.Duration
}

// A Result holds a load's measurements.
type Result struct {
	Ops       int64
	Elapsed   time.Duration
	latencies []time.Duration // sorted in ascending order
}

// PerSecond returns the throughput.
func (r Result) PerSecond() float64 { return float64(r.Ops) / r.Elapsed.Seconds() }

// Quantile returns the q-quantile of the latencies, for q from 0 to 1.
func (r Result) Quantile(q float64) time.Duration {
	if len(r.latencies) == 0 {
		return 0
	}
	return r.latencies[int(q*float64(len(r.latencies)-1))]
}

// NewResult builds a Result from latencies that another load generator has measured.
func NewResult(elapsed time.Duration, latencies ...[]time.Duration) Result {
	all := slices.Concat(latencies...)
	slices.Sort(all)
	return Result{Ops: int64(len(all)), Elapsed: elapsed, latencies: all}
}

// Dial opens n connections. If one fails, it closes the others.
func Dial(n int, dial func() (net.Conn, error)) (conns []net.Conn, err error) {
	for range n {
		c, err := dial()
		if err != nil {
			Close(conns)
			return nil, err
		}
		conns = append(conns, c)
	}
	return conns, nil
}

// Close closes all of conns.
func Close(conns []net.Conn) {
	for _, c := range conns {
		c.Close()
	}
}

// Append appends a command in RESP encoding.
func Append(b []byte, words ...string) []byte {
	b = append(strconv.AppendInt(append(b, '*'), int64(len(words)), 10), "\r\n"...)
	for _, w := range words {
		b = append(strconv.AppendInt(append(b, '$'), int64(len(w)), 10), "\r\n"...)
		b = append(append(b, w...), "\r\n"...)
	}
	return b
}

// Run generates the load that s describes and returns its measurements.
func Run(s Spec) (Result, error) {
	workers := make([]connWorker, len(s.Conns))
	var next atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for i := range workers {
		l := &workers[i]
		*l = connWorker{
			Spec: &s, conn: s.Conns[i], nextCommand: &next, measureFrom: began.Add(s.Warm),
			measureUntil: began.Add(s.Warm + s.Time),
		}
		l.clients = s.Clients / len(workers)
		if i < s.Clients%len(workers) {
			l.clients++
		}
		wg.Go(l.run)
	}
	wg.Wait()
	elapsed := time.Since(began)
	if s.Count == 0 {
		elapsed = s.Time
	}
	var errs []error
	var took [][]time.Duration
	for i := range workers {
		errs = append(errs, workers[i].err)
		took = append(took, workers[i].latencies)
	}
	return NewResult(elapsed, took...), errors.Join(errs...)
}

// A connWorker generates the load of one connection.
type connWorker struct {
	*Spec
	conn                      net.Conn
	nextCommand               *atomic.Int64
	clients                   int
	measureFrom, measureUntil time.Time
	latencies                 []time.Duration
	err                       error
}

func (w *connWorker) run() {
	var out []byte
	sent := make([]time.Time, 0, 2*w.clients) // send times of the unanswered commands, oldest first
	in := make([]byte, 64<<10)
	have := 0
	send := func(now time.Time) bool {
		i := w.nextCommand.Add(1) - 1
		if (w.Count > 0 && i >= w.Count) || (w.Count == 0 && now.After(w.measureUntil)) {
			return false
		}
		out = w.Command(out, i)
		sent = append(sent, now)
		return true
	}
	now := time.Now()
	for range w.clients {
		send(now)
	}
	for len(sent) > 0 {
		if len(out) > 0 {
			if _, w.err = w.conn.Write(out); w.err != nil {
				return
			}
			out = out[:0]
		}
		n, err := w.conn.Read(in[have:])
		have += n
		if n == 0 {
			w.err = fmt.Errorf("read replies: %w", err)
			return
		}
		now := time.Now()
		rest := in[:have]
		done := 0
		for len(rest) > 0 {
			size, err := w.checkReply(rest)
			w.err = err
			if err != nil {
				return
			}
			if size == 0 {
				break
			}
			rest = rest[size:]
			if w.Count > 0 || (!now.Before(w.measureFrom) && now.Before(w.measureUntil)) {
				w.latencies = append(w.latencies, now.Sub(sent[done]))
			}
			done++
		}
		have = copy(in, rest)
		sent = sent[:copy(sent, sent[done:])]
		for range done {
			send(now)
		}
	}
}

// checkReply checks the first reply in b and returns its size, or 0 if the reply is incomplete.
func (w *connWorker) checkReply(b []byte) (int, error) {
	end := bytes.IndexByte(b, '\n')
	if end < 0 {
		return 0, nil
	}
	head := b[:max(0, end-1)]
	if !bytes.HasPrefix(head, []byte(w.Want)) || (w.Want == "" && (len(head) == 0 || head[0] == '-')) {
		return 0, fmt.Errorf("reply %q, want %q", head, w.Want)
	}
	size := end + 1
	if len(head) > 0 && head[0] == '$' {
		n, err := strconv.Atoi(string(head[1:]))
		if err != nil {
			return 0, fmt.Errorf("reply %q: %w", head, err)
		}
		if n >= 0 {
			size += n + 2
		}
	}
	if size > len(b) {
		if size > 32<<10 {
			return 0, io.ErrShortBuffer
		}
		return 0, nil
	}
	return size, nil
}
