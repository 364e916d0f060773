package kvserver

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"time"
)

// askProtocol names the polling protocol to which GET /ask upgrades a connection. Each request is one byte, each
// response is encoded with gob, and the connection stays open. A response in HTTP and JSON takes ten times the CPU
// time.
const askProtocol = "kvserver-ask"

// These are the one-byte requests of the polling protocol (see askProtocol).
const (
	askStatusByte  = 's' // requests a Status
	askMetricsByte = 'm' // requests Metrics
)

// newAskHandler returns the handler of GET /ask, which runs until the caller disconnects or serverCtx ends.
func (s *server) newAskHandler(serverCtx context.Context) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Upgrade") != askProtocol {
			writeAdminReply(w, nil, fmt.Errorf("%w: it needs the header Upgrade: %s", errBadRequest, askProtocol))
			return
		}
		conn, rw, err := http.NewResponseController(w).Hijack()
		if err != nil {
			writeAdminReply(w, nil, err)
			return
		}
		defer conn.Close()
		defer context.AfterFunc(serverCtx, func() { conn.Close() })()
		// The connection needs no deadline, because it is closed when the polling process exits.
		_ = conn.SetDeadline(time.Time{})
		fmt.Fprintf(rw, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: %s\r\n\r\n", askProtocol)
		out := gob.NewEncoder(rw)
		for err := rw.Flush(); err == nil; err = rw.Flush() {
			request, err := rw.ReadByte()
			switch {
			case err != nil:
			case request == askStatusByte:
				err = out.Encode(s.status())
			case request == askMetricsByte:
				err = out.Encode(s.metrics())
			default:
				err = errBadRequest
			}
			if err != nil {
				return
			}
		}
	}
}

// An Asker is a client that polls a node's status and metrics over its admin socket, with little CPU cost on either
// side. It connects on demand, disconnects when idle, and sends one request at a time.
type Asker struct {
	socket    string
	mu        sync.Mutex
	conn      net.Conn // nil while not connected
	decoder   *gob.Decoder
	idleTimer *time.Timer // closes the connection after askIdleTimeout without a request
}

// askIdleTimeout is how long an Asker keeps an unused connection open.
const askIdleTimeout = 30 * time.Second

// NewAsker returns an Asker for the node with this admin socket.
func NewAsker(socket string) *Asker { return &Asker{socket: socket} }

// Status returns the response to GET /status.
func (a *Asker) Status(ctx context.Context) (st Status, err error) {
	return st, a.roundTrip(ctx, askStatusByte, &st)
}

// Metrics returns the response to GET /metrics.
func (a *Asker) Metrics(ctx context.Context) (m Metrics, err error) {
	return m, a.roundTrip(ctx, askMetricsByte, &m)
}

// Close closes the connection, if there is one.
func (a *Asker) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.disconnect()
}

func (a *Asker) disconnect() {
	if a.conn != nil {
		a.idleTimer.Stop()
		a.conn.Close()
		a.conn = nil
	}
}

func (a *Asker) roundTrip(ctx context.Context, request byte, into any) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	err := a.connect(ctx)
	if err == nil {
		conn := a.conn
		stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
		if _, err = conn.Write([]byte{request}); err == nil {
			err = a.decoder.Decode(into)
		}
		if !stop() && err == nil {
			err = ctx.Err() // the canceled ctx has set the connection's deadline, or is about to
		}
	}
	if err != nil {
		a.disconnect() // a late response must not be mistaken for the next request's response
		return fmt.Errorf("ask %s: %w", a.socket, errors.Join(ctx.Err(), err))
	}
	return nil
}

func (a *Asker) connect(ctx context.Context) error {
	if a.conn != nil {
		a.idleTimer.Reset(askIdleTimeout)
		return nil
	}
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", a.socket)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	in := bufio.NewReader(conn)
	_, err = io.WriteString(conn,
		"GET /ask HTTP/1.1\r\nHost: kvserver\r\nConnection: Upgrade\r\nUpgrade: "+askProtocol+"\r\n\r\n")
	var resp *http.Response
	if err == nil {
		resp, err = http.ReadResponse(in, nil)
	}
	if err == nil && resp.StatusCode != http.StatusSwitchingProtocols {
		err = errors.New(resp.Status)
	}
	if err != nil {
		conn.Close()
		return err
	}
	a.conn = conn
	a.decoder = gob.NewDecoder(in)
	a.idleTimer = time.AfterFunc(askIdleTimeout, a.Close)
	return nil
}
