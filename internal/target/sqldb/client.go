package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"brownout/internal/history"
	"brownout/internal/sys/access"
	"brownout/internal/target/client"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
)

const (
	optionDatabase = "database"
	// optionManyLeaders is the client option that is "true" if the scenario declares several writable nodes.
	optionManyLeaders = "many_leaders"

	// maxFinalReadClients limits the clients that do the reads at the end of a run. It is far below the default
	// max_connections of both servers.
	maxFinalReadClients = 8
	// startTimeout bounds a client's login and the creation of the table.
	startTimeout = 10 * time.Second
)

// Options returns the configuration as [workload.Cluster.Options].
func (c Config) Options() map[string]string {
	return map[string]string{optionDatabase: c.Database, optionManyLeaders: strconv.FormatBool(c.ManyLeaders)}
}

// NewDialer returns the dialer of [Postgres] or [MySQL].
func NewDialer(protocol string) *client.Dialer {
	return &client.Dialer{
		New:  func(to workload.Cluster) (client.Caller, error) { return newCaller(protocol, to), nil },
		Most: maxFinalReadClients,
	}
}

// A caller sends operations to SQL servers, with at most one session per node. No session has an open transaction
// between calls.
type caller struct {
	config         Config
	to             workload.Cluster
	isolationLevel string
	leaderOnly     bool                // whether reads must also go to a writable node
	sessions       map[string]*session // keyed by address
	primaryIndex   int                 // the index of the endpoint that gets the writes that a standby rejects
}

func newCaller(protocol string, to workload.Cluster) *caller {
	c := &caller{
		config:         Config{protocol, to.Options[optionDatabase], to.Options[optionManyLeaders] == "true"},
		to:             to,
		isolationLevel: to.Settings[catalog.Isolation],
		leaderOnly:     cmp.Or(to.Routing, "leader") == "leader",
		sessions:       map[string]*session{},
	}
	if to.OutsideLoad { // Use repeatable read for the final reads: it takes no locks and returns only committed data.
		c.isolationLevel = catalog.RepeatableRead
	}
	return c
}

// Supports implements [client.ExtendedCaller].
func (*caller) Supports(kind history.Kind) bool { return kind.In(catalog.Transactions) }

// IsOpen implements [client.Opener].
func (c *caller) IsOpen(addr string) bool {
	if s := c.sessions[addr]; s != nil && client.IsStale(s.socket) {
		c.drop(addr)
	}
	return c.sessions[addr] != nil
}

// Open implements [client.Opener].
func (c *caller) Open(ctx context.Context, addr string, deadline time.Time) error {
	if c.sessions[addr] != nil {
		return nil
	}
	s, err := c.config.connect(ctx, c.to.Connect, c.to.Access, addr, deadline)
	if err != nil {
		return err
	}
	defer s.applyDeadline(ctx, deadline)()
	role, err := s.queryRole()
	if err == nil {
		err = s.prepare(c.to.OutsideLoad)
	}
	if err != nil {
		s.close()
		return err
	}
	s.isStandby = !role.Writable
	c.sessions[addr] = s
	return nil
}

// Admit implements [client.AccessChecker]. It tests the client's credentials with a read. Like any operation, the read
// creates the table if it is missing.
func (c *caller) Admit(ctx context.Context, addr, _ string) error {
	deadline, _ := ctx.Deadline()
	a := c.Call(ctx, addr, deadline, history.Request{Kind: history.Get})
	return a.Err
}

// Start implements [client.Starter]. It does a read, which creates the table if necessary. It returns only access
// refusals and "too many connections"; later operations report any other error.
func (c *caller) Start(ctx context.Context, addr string) error {
	if c.to.OutsideLoad {
		return nil
	}
	a := c.Call(ctx, addr, time.Now().Add(startTimeout), history.Request{Kind: history.Get})
	if access.IsRefused(a.Err) || errors.Is(a.Err, errTooManyConnections) {
		return a.Err
	}
	return nil
}

// Call implements [client.Caller].
func (c *caller) Call(ctx context.Context, addr string, deadline time.Time, req history.Request) client.Attempt {
	if err := c.Open(ctx, addr, deadline); err != nil {
		return client.NoReplyAttempt(false, err)
	}
	s := c.sessions[addr]
	defer s.applyDeadline(ctx, deadline)()
	switch serves, err := c.canServe(s, req); {
	case err != nil:
		c.drop(addr)
		return client.NoReplyAttempt(false, err)
	case !serves:
		a := c.redirect(addr, errors.New("the node is a standby or read-only"))
		a.Unsent = true
		return a
	}
	rep, at, err := execute(s, req, c.isolationLevel)
	if err == nil {
		return client.Attempt{Reply: rep}
	}
	class := s.classify(err)
	if class == classNoResponse && !time.Now().Before(deadline) {
		err = os.ErrDeadlineExceeded // pgconn may report a timeout as "conn closed".
	}
	inTransaction := req.Kind == history.CAS || !req.Kind.KeyValue()
	// A failed COMMIT ends a PostgreSQL transaction, and the server would log a warning for a ROLLBACK.
	ended := at == stageCommitting && c.config.Protocol == Postgres
	if class == classNoResponse || class == classUnavailable || (inTransaction && !ended && s.exec("ROLLBACK") != nil) {
		c.drop(addr)
	}
	switch {
	case class == classReadOnly, class == classNoTable && s.isStandby:
		return c.redirect(addr, err)
	case class == classNoTable && c.sessions[addr] != nil:
		return c.createTable(addr, err)
	case class == classDenied:
		return newForbiddenAttempt(addr, err)
	}
	return newFailedAttempt(class, at, err)
}

// newFailedAttempt returns the result of an operation that failed at the given stage. The result allows a retry only if
// the operation had not yet sent a read or a write.
func newFailedAttempt(class errorClass, stage operationStage, err error) client.Attempt {
	a := client.Attempt{Result: client.Refused, Err: err, Broken: class == classNoResponse || class == classUnavailable}
	if class == classNoResponse {
		a.Err = &client.NoAnswerError{Err: err}
	}
	switch {
	case stage == stageUnsent:
		a.Result = client.NotApplied
		a.Unsent = true
	case class == classConflict, class == classLockTimeout && stage == stageOpen:
		a.Err = fmt.Errorf("%w: %w", history.ErrAborted, err)
	case stage == stageCommitting:
		a.Result = client.OutcomeUnknown
	}
	return a
}

// canServe reports whether a node's role allows an operation.
func (c *caller) canServe(s *session, req history.Request) (bool, error) {
	// A hot standby refuses serializable transactions.
	needsPrimary := c.leaderOnly || (c.config.Protocol == Postgres && c.isolationLevel == catalog.Serializable)
	switch writes := !req.Kind.IsRead(); {
	case s.isStandby && (writes || needsPrimary): // Query the role again, because the standby may have been promoted.
		role, err := s.queryRole()
		s.isStandby = !role.Writable
		return role.Writable, err
	case writes && len(c.to.Endpoints) > 1:
		demoted, err := s.isDemoted()
		s.isStandby = demoted
		return !demoted, err
	}
	return true, nil
}

// redirect returns the result of an operation that a standby cannot serve. A standby does not report its primary, so
// the caller tries the other nodes in turn.
func (c *caller) redirect(addr string, err error) client.Attempt {
	all := c.to.Endpoints
	if c.leaderOnly || len(all) == 1 {
		c.drop(addr) // Through a proxy, the next connection may reach the primary.
		return client.Attempt{Result: client.NotApplied, Err: err}
	}
	if s := c.sessions[all[c.primaryIndex].Addr]; s == nil || s.isStandby {
		c.primaryIndex = (c.primaryIndex + 1) % len(all)
	}
	if all[c.primaryIndex].Addr == addr {
		c.primaryIndex = (c.primaryIndex + 1) % len(all)
	}
	return client.Attempt{Result: client.Redirected, To: all[c.primaryIndex].Addr, Err: err}
}

// createTable creates the table after an operation found it missing, and lets the operation be retried. If a crash lost
// the table, later reads reveal the lost writes.
func (c *caller) createTable(addr string, missing error) client.Attempt {
	s := c.sessions[addr]
	err := s.createTable() // This may fail because another client created the table first.
	switch {
	case err == nil:
	case s.classify(err) == classDenied:
		return newForbiddenAttempt(addr, err)
	case s.classify(err) == classNoResponse:
		c.drop(addr)
	}
	return client.Attempt{Result: client.NotApplied, Err: cmp.Or(err, missing)}
}

func newForbiddenAttempt(addr string, err error) client.Attempt {
	return client.Attempt{Result: client.Refused, Err: &access.RefusedError{
		What:   fmt.Sprintf("%s denied a request (%v)", addr, err),
		Remedy: "set target.database to a database in which target.auth.user may create and write a table",
	}}
}

func (c *caller) drop(addr string) {
	if s := c.sessions[addr]; s != nil {
		s.close()
		delete(c.sessions, addr)
	}
}

// Close implements [client.Caller].
func (c *caller) Close() error {
	for _, s := range c.sessions {
		s.quit()
	}
	clear(c.sessions)
	return nil
}
