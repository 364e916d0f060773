package sqldb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"brownout/internal/sys/access"
)

// A postgresDriver is a connection to PostgreSQL. It uses only the simple query protocol, which every connection pooler
// supports.
type postgresDriver struct {
	conn     *pgconn.PgConn
	warning  error  // a warning from the current statement that invalidates its acknowledgement
	systemID string // the system identifier, which a primary shares with its standbys; set by queryLog
}

// postgresDefaults overrides the PG* environment variables and the password file of the user who runs brownout.
const postgresDefaults = "host=node port=5432 user=none password=none sslmode=disable sslrootcert='' sslcert='' " +
	"sslkey='' sslnegotiation=postgres target_session_attrs=any connect_timeout=0 channel_binding=prefer"

func loginPostgres(c Config, a *access.Access, socket net.Conn) (driver, error) {
	config, err := pgconn.ParseConfig(postgresDefaults)
	if err != nil {
		return nil, fmt.Errorf("%w; unset the PG* environment variables", err)
	}
	p := new(postgresDriver)
	addr := socket.RemoteAddr().String()
	tls, explain := a.ForDriver(socket)
	config.TLSConfig = tls
	config.User = cmp.Or(a.Login().User, "postgres")
	config.Password = a.Login().Password
	config.Database = cmp.Or(c.Database, "postgres")
	config.RuntimeParams = map[string]string{"application_name": "brownout"}
	config.DialFunc = dialOnce(socket)
	config.LookupFunc = func(context.Context, string) ([]string, error) { return []string{addr}, nil }
	config.OnNotice = p.onNotice
	p.conn, err = pgconn.ConnectConfig(context.Background(), config)
	if err != nil {
		return nil, explainPostgresLoginError(a, addr, explain(err))
	}
	return p, nil
}

// explainPostgresLoginError converts a login error to an error that includes a remedy, if one is known.
func explainPostgresLoginError(a *access.Access, addr string, err error) error {
	e, answered := errors.AsType[*pgconn.PgError](err)
	switch {
	case strings.Contains(err.Error(), "server refused TLS"):
		return access.NewTLSUnsupportedError(addr)
	case errors.Is(err, os.ErrDeadlineExceeded), pgconn.Timeout(err):
		return fmt.Errorf("log in at %s: %w", addr, os.ErrDeadlineExceeded)
	case !answered:
		return err
	case e.Code == "3D000":
		return &access.RefusedError{What: addr + ": " + e.Message, Remedy: "set target.database to one that exists"}
	case e.Code == "28000" && strings.Contains(e.Message, "pg_hba.conf"):
		return &access.RefusedError{
			What:   addr + ": " + e.Message,
			Remedy: "add a host line for all addresses to pg_hba.conf; a hostssl line needs target.tls",
		}
	case e.Code == "28000" && strings.Contains(e.Message, "certificate"):
		return &access.RefusedError{What: addr + ": " + e.Message, Remedy: "set target.tls.cert and target.tls.key"}
	case strings.HasPrefix(e.Code, "28"), strings.Contains(e.Message, "authentication failed"):
		return a.LoginRefused(addr, e.Message)
	case e.Code == "42501":
		return access.NewForbiddenError(addr, e.Message)
	case e.Code == "53300":
		return fmt.Errorf("%w; %w", e, errTooManyConnections)
	}
	return e
}

// onNotice records the warning that a server sends when it stops waiting for a synchronous standby. It matches the
// routine's name, because the message may be translated.
func (p *postgresDriver) onNotice(_ *pgconn.PgConn, n *pgconn.Notice) {
	if n.Routine == "SyncRepWaitForLSN" {
		p.warning = (*pgconn.PgError)(n)
	}
}

// queryValue runs a statement and returns the first column of its first row, or nil.
func (p *postgresDriver) queryValue(statement string) (*string, error) {
	p.warning = nil
	results, err := p.conn.Exec(context.Background(), statement).ReadAll()
	switch {
	case err != nil || p.warning != nil:
		return nil, cmp.Or(p.warning, err)
	case len(results) != 1:
		return nil, fmt.Errorf("%d results of one statement", len(results))
	case statement == commitStatement && results[0].CommandTag.String() != commitStatement:
		return nil, fmt.Errorf("the server answered COMMIT with %s", results[0].CommandTag)
	case len(results[0].Rows) == 0 || len(results[0].Rows[0]) == 0:
		return nil, nil
	}
	return new(string(results[0].Rows[0][0])), nil
}

func (p *postgresDriver) exec(statement string) error {
	_, err := p.queryValue(statement)
	return err
}

func (*postgresDriver) quote(text string) string {
	return "E'" + strings.ReplaceAll(strings.ReplaceAll(text, `\`, `\\`), "'", "''") + "'"
}

func (p *postgresDriver) read(key, suffix string) (*string, error) {
	return p.queryValue("SELECT v FROM " + tableName + " WHERE k = " + p.quote(key) + suffix)
}

func (p *postgresDriver) write(key, value string, appends bool) error {
	update := "excluded.v"
	if appends {
		update = tableName + ".v || excluded.v"
	}
	return p.exec(fmt.Sprintf("INSERT INTO %s (k, v) VALUES (%s, %s) ON CONFLICT (k) DO UPDATE SET v = %s",
		tableName, p.quote(key), p.quote(value), update))
}

func (p *postgresDriver) remove(key string) error {
	return p.exec("DELETE FROM " + tableName + " WHERE k = " + p.quote(key))
}

func (p *postgresDriver) begin(level string) error {
	if level == "" {
		return p.exec("BEGIN")
	}
	return p.exec("BEGIN ISOLATION LEVEL " + level)
}

func (p *postgresDriver) createTable() error {
	return p.exec("CREATE TABLE IF NOT EXISTS " + tableName + " (k text PRIMARY KEY, v text NOT NULL)")
}

// prepare limits how long a transaction stays open after its client has disappeared, because it keeps its locks until
// then.
func (p *postgresDriver) prepare(bool) error {
	return execOptional(p, "SET idle_in_transaction_session_timeout = '5s'")
}

func (p *postgresDriver) queryRole() (Role, error) {
	answer, err := p.queryValue("SELECT pg_is_in_recovery() OR current_setting('transaction_read_only') = 'on'")
	if answer != nil && *answer == "f" {
		return Role{IsLeader: true, Writable: true, Text: "writable"}, nil
	}
	return Role{Text: "in recovery or read-only"}, err
}

func (*postgresDriver) isDemoted() (bool, error) { return false, nil }

var postgresErrorClasses = map[string]errorClass{
	"40001": classConflict,    // serialization_failure
	"40P01": classConflict,    // deadlock_detected
	"55P03": classLockTimeout, // lock_not_available
	"25006": classReadOnly,
	"42P01": classNoTable,
	"42501": classDenied,
	"57P01": classUnavailable, // admin_shutdown
	"57P02": classUnavailable, // crash_shutdown
	"57P03": classUnavailable, // cannot_connect_now
}

func (*postgresDriver) classify(err error) errorClass {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return cmp.Or(postgresErrorClasses[e.Code], classOther)
	}
	return classNoResponse
}

func (p *postgresDriver) release() { _ = p.conn.Close(context.Background()) } // Close fails harmlessly on a closed socket
