// Package sqldb implements the clients and the probe for PostgreSQL and MySQL. They use the drivers' connections
// directly, because the pool in database/sql resends statements.
package sqldb

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// Names of the protocols.
const (
	Postgres = "postgres"
	MySQL    = "mysql"
)

// tableName is the name of the table that holds the registers of the kv workload and the lists of the txn workload.
const tableName = "brownout"

// A Config describes how to connect to a database.
type Config struct {
	Protocol    string
	Database    string // the name of the database, or "" for the protocol's default
	ManyLeaders bool   // the scenario declares several writable nodes
}

// A driver is one connection that speaks one SQL dialect. The socket's deadline bounds each method.
type driver interface {
	// exec runs a statement without a result.
	exec(statement string) error
	// read returns a key's value, or nil if the key is absent. suffix is appended to the SELECT statement.
	read(key, suffix string) (*string, error)
	// write sets a key's value, or appends to the value if appends is true.
	write(key, value string, appends bool) error
	remove(key string) error
	// begin starts a transaction; level is "" for the server's default.
	begin(level string) error
	createTable() error
	// prepare sets up a client's session. If fresh is true, reads should see every earlier commit.
	prepare(fresh bool) error
	queryRole() (Role, error)
	queryLog() (LogState, error)
	// isDemoted reports whether the node has become read-only. A driver whose writes fail in that case need not check,
	// and returns false.
	isDemoted() (bool, error)
	classify(err error) errorClass
	// release sends the protocol's quit message if the socket is open, and frees the driver's resources.
	release()
}

// A Role is a node's replication role.
type Role struct {
	IsLeader, Writable bool
	Text               string // a description of what the server reported
}

// An errorClass describes what an error means for a transaction.
type errorClass int

const (
	classNoResponse  errorClass = iota // the server did not respond
	classOther                         // any other error; it does not show whether a commit happened
	classUnavailable                   // the node is not serving any client; a commit may have happened
	// a lock wait timed out; this counts as a conflict unless it happens during the commit
	classLockTimeout
	classConflict // the transaction was rolled back because of another transaction
	classReadOnly // a standby rejected the write
	classNoTable
	classDenied
)

// errTooManyConnections is added to the error of a server that has reached its connection limit. Its text is the
// remedy.
var errTooManyConnections = workload.MarkError(
	errors.New("lower workload.load.clients, or raise the server's max_connections"), workload.ErrConnectionLimit)

// A session is a driver with its socket.
type session struct {
	driver
	socket    net.Conn
	isStandby bool // whether the node was read-only at the last role query
}

// connect dials addr and logs in. The TCP handshake gets half of the remaining time, so that other nodes can still be
// tried.
func (c Config) connect(
	ctx context.Context, dial access.DialFunc, a *access.Access, addr string, deadline time.Time,
) (*session, error) {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	dialCtx, cancel := context.WithTimeout(ctx, time.Until(deadline)/2)
	defer cancel()
	socket, err := dial(dialCtx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	s := &session{socket: socket}
	defer s.applyDeadline(ctx, deadline)()
	if c.Protocol == Postgres {
		s.driver, err = loginPostgres(c, a, socket)
	} else {
		s.driver, err = loginMySQL(c, a, socket)
	}
	if err != nil {
		_ = socket.Close() // The driver may have closed the socket already.
		if refusal, ok := errors.AsType[*access.RefusedError](err); ok {
			return nil, refusal // Return the refusal without the driver's wrapping.
		}
		return nil, err
	}
	return s, nil
}

// applyDeadline makes the session's calls fail at the deadline, or when ctx is cancelled. Calling stop detaches the
// session from ctx.
func (s *session) applyDeadline(ctx context.Context, deadline time.Time) (stop func() bool) {
	_ = s.socket.SetDeadline(deadline) // If the socket is closed, the next call reports the error.
	if !workload.Cancellable(ctx) {
		return func() bool { return true }
	}
	return context.AfterFunc(ctx, func() { _ = s.socket.Close() })
}

// close drops the connection without waiting for the server. The server rolls back an open transaction when it notices.
func (s *session) close() {
	_ = s.socket.Close() // The driver may have closed the socket already.
	s.release()
}

// quit closes an idle session cleanly with the protocol's quit message. Without that message, the server logs a
// warning.
func (s *session) quit() {
	// If the socket is closed, release returns at once.
	_ = s.socket.SetDeadline(time.Now().Add(100 * time.Millisecond))
	s.release()
	_ = s.socket.Close() // The driver may have closed the socket already.
}

// dialOnce returns a dial function that returns socket once and then fails. Otherwise pgconn would reconnect after a
// timeout to cancel the statement. That would end the wait for a synchronous standby, and expose a commit that is not
// replicated.
func dialOnce(socket net.Conn) access.DialFunc {
	var used atomic.Bool
	return func(context.Context, string, string) (net.Conn, error) {
		if used.Swap(true) {
			return nil, net.ErrClosed
		}
		return socket, nil
	}
}

// execOptional runs a statement that some servers do not support. It returns an error only if the server does not
// respond.
func execOptional(d driver, statement string) error {
	if err := d.exec(statement); err != nil && d.classify(err) == classNoResponse {
		return err
	}
	return nil
}
