package sqldb

import (
	"cmp"
	"context"
	sql "database/sql/driver"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/go-sql-driver/mysql"

	"brownout/internal/sys/access"
)

// A mysqlDriver is a connection to MySQL, MariaDB or a Galera node.
type mysqlDriver struct {
	conn            mysqlConn
	database, table string // the quoted names of the database and the table, ready for use in a statement
	manyLeaders     bool
	level           string // the session's isolation level; "" for the server's default
	loggedErr       error  // the network error behind the driver's "invalid connection"

	logSettings   map[string]string // the variables that show how the server replicates; set by queryLog
	logSettingsAt time.Time
}

type mysqlConn interface {
	sql.Conn
	sql.ExecerContext
	sql.QueryerContext
}

func loginMySQL(c Config, a *access.Access, socket net.Conn) (driver, error) {
	m := &mysqlDriver{manyLeaders: c.ManyLeaders}
	m.database = "`" + strings.ReplaceAll(cmp.Or(c.Database, "brownout"), "`", "``") + "`"
	m.table = m.database + "." + tableName
	tls, explain := a.ForDriver(socket)
	config := mysql.NewConfig()
	config.TLS = tls
	config.Addr = socket.RemoteAddr().String()
	config.User = cmp.Or(a.Login().User, "root")
	config.Passwd = a.Login().Password
	config.DialFunc = dialOnce(socket)
	config.Logger = m
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return nil, err
	}
	conn, err := connector.Connect(context.Background())
	if err != nil {
		return nil, explainMySQLLoginError(a, config.Addr, explain(m.rootCause(err)))
	}
	m.conn = conn.(mysqlConn)
	return m, nil
}

// explainMySQLLoginError converts a login error to an error that includes a remedy, if one is known.
func explainMySQLLoginError(a *access.Access, addr string, err error) error {
	if errors.Is(err, mysql.ErrNoTLS) {
		return access.NewTLSUnsupportedError(addr)
	}
	e, answered := errors.AsType[*mysql.MySQLError](err)
	if !answered {
		return err
	}
	switch e.Number {
	case 1045, 1698:
		if !a.HasTLS() {
			return a.LoginRefused(addr, e.Message+"; the server also says so if it requires target.tls")
		}
		return a.LoginRefused(addr, e.Message)
	case 1130:
		return &access.RefusedError{
			What: addr + ": " + e.Message, Remedy: "create a user for the host '%', and name it in target.auth",
		}
	case 3159:
		return access.NewTLSRequiredError(addr)
	case 1040, 1203:
		return fmt.Errorf("%w; %w", e, errTooManyConnections)
	}
	return e
}

// Print implements [mysql.Logger]. The driver calls it on the goroutine that uses the connection.
func (m *mysqlDriver) Print(parts ...any) {
	for _, part := range parts {
		if err, ok := part.(error); ok && m.loggedErr == nil {
			m.loggedErr = err
		}
	}
}

// rootCause replaces the driver's generic connection errors with the network error that it logged.
func (m *mysqlDriver) rootCause(err error) error {
	if errors.Is(err, mysql.ErrInvalidConn) || errors.Is(err, sql.ErrBadConn) {
		return cmp.Or(m.loggedErr, err)
	}
	return err
}

func (m *mysqlDriver) exec(statement string) error {
	_, err := m.conn.ExecContext(context.Background(), statement, nil)
	return m.rootCause(err)
}

// query returns the text columns of each row, by name.
func (m *mysqlDriver) query(statement string) (all []map[string]string, err error) {
	rows, err := m.conn.QueryContext(context.Background(), statement, nil)
	if err != nil {
		return nil, m.rootCause(err)
	}
	defer rows.Close()
	values := make([]sql.Value, len(rows.Columns()))
	for {
		if err := rows.Next(values); err == io.EOF {
			return all, nil
		} else if err != nil {
			return nil, m.rootCause(err)
		}
		row := map[string]string{}
		for i, name := range rows.Columns() {
			switch value := values[i].(type) {
			case []byte:
				row[name] = string(value)
			case int64, uint64:
				row[name] = fmt.Sprint(value)
			}
		}
		all = append(all, row)
	}
}

// queryAnySyntax runs the first of several equivalent statements that the server's version knows.
func (m *mysqlDriver) queryAnySyntax(statements ...string) (rows []map[string]string, err error) {
	for _, statement := range statements {
		if rows, err = m.query(statement); err == nil || m.classify(err) != classOther {
			break
		}
	}
	return rows, err
}

// quote returns a string literal for text that has the same meaning in every sql_mode.
func (*mysqlDriver) quote(text string) string {
	if strings.ContainsAny(text, `'\`) {
		return fmt.Sprintf("x'%x'", text)
	}
	return "'" + text + "'"
}

func (m *mysqlDriver) read(key, suffix string) (*string, error) {
	rows, err := m.query("SELECT v FROM " + m.table + " WHERE k = " + m.quote(key) + suffix)
	if len(rows) == 0 {
		return nil, err
	}
	return new(rows[0]["v"]), nil
}

func (m *mysqlDriver) write(key, value string, appends bool) error {
	update := "VALUES(v)"
	if appends {
		update = "CONCAT(v, VALUES(v))"
	}
	return m.exec(fmt.Sprintf("INSERT INTO %s (k, v) VALUES (%s, %s) ON DUPLICATE KEY UPDATE v = %s",
		m.table, m.quote(key), m.quote(value), update))
}

func (m *mysqlDriver) remove(key string) error {
	return m.exec("DELETE FROM " + m.table + " WHERE k = " + m.quote(key))
}

func (m *mysqlDriver) begin(level string) error {
	if level != "" && level != m.level {
		if err := m.exec("SET SESSION TRANSACTION ISOLATION LEVEL " + level); err != nil {
			return err
		}
		m.level = level
	}
	return m.exec("START TRANSACTION")
}

func (m *mysqlDriver) createTable() error {
	create := "CREATE TABLE IF NOT EXISTS " + m.table + " (k varbinary(255) PRIMARY KEY, v longblob NOT NULL)"
	return cmp.Or(execOptional(m, "CREATE DATABASE IF NOT EXISTS "+m.database), m.exec(create))
}

// prepare enables autocommit. On MariaDB it also limits how long a transaction stays open after its client has
// disappeared. If fresh is true, Galera reads wait for all earlier commits.
func (m *mysqlDriver) prepare(fresh bool) error {
	err := cmp.Or(m.exec("SET autocommit = 1"), execOptional(m, "SET idle_transaction_timeout = 5"))
	if err == nil && fresh {
		return execOptional(m, "SET wsrep_sync_wait = 1")
	}
	return err
}

// showGlobal runs SHOW GLOBAL VARIABLES or SHOW GLOBAL STATUS for the given names. Unlike SELECT, SHOW works on a
// Galera node without a quorum.
func (m *mysqlDriver) showGlobal(what, names string) (map[string]string, error) {
	rows, err := m.query("SHOW GLOBAL " + what + " WHERE Variable_name IN (" + names + ")")
	values := map[string]string{}
	for _, row := range rows {
		values[row["Variable_name"]] = row["Value"]
	}
	return values, err
}

func isOn(value string) bool { return value != "" && value != "OFF" && value != "0" }

func isGalera(variables map[string]string) bool {
	return strings.Contains(variables["wsrep_provider"], "galera") && variables["wsrep_on"] != "OFF"
}

func (m *mysqlDriver) queryRole() (Role, error) {
	variables, err := m.showGlobal("VARIABLES", "'read_only', 'wsrep_provider', 'wsrep_on'")
	switch {
	case err != nil || isOn(variables["read_only"]):
		return Role{Text: "read_only is on"}, err
	case isGalera(variables):
		return m.galeraRole()
	case !m.manyLeaders:
		if follows, err := m.isReplicating(); err != nil || follows {
			return Role{Text: "replicates another server; if it takes writes too, write target.leaders: many"}, err
		}
	}
	return Role{IsLeader: true, Writable: true, Text: "writable"}, nil
}

// galeraRole returns the role of a Galera node. The member with index 0 counts as the leader. If the scenario declares
// several writable nodes, every member does.
func (m *mysqlDriver) galeraRole() (Role, error) {
	status, err := m.showGlobal("STATUS", "'wsrep_ready', 'wsrep_cluster_status', 'wsrep_local_index'")
	if err != nil {
		return Role{}, err
	}
	if !isOn(status["wsrep_ready"]) || status["wsrep_cluster_status"] != "Primary" {
		return Role{}, fmt.Errorf("wsrep_ready is %s, and wsrep_cluster_status is %s",
			status["wsrep_ready"], status["wsrep_cluster_status"])
	}
	index := status["wsrep_local_index"]
	return Role{IsLeader: m.manyLeaders || index == "0", Writable: true, Text: "writable, Galera member " + index}, nil
}

// isReplicating reports whether the server applies another server's binary log. It returns false if the user lacks the
// permission to check.
func (m *mysqlDriver) isReplicating() (bool, error) {
	rows, err := m.queryAnySyntax("SHOW REPLICA STATUS", "SHOW SLAVE STATUS")
	if err != nil && m.classify(err) == classNoResponse {
		return false, err
	}
	return len(rows) > 0 && cmp.Or(rows[0]["Replica_SQL_Running"], rows[0]["Slave_SQL_Running"]) == "Yes", nil
}

// isDemoted reports whether the server has become read-only. It queries read_only explicitly, because that variable
// does not stop an administrator's writes.
func (m *mysqlDriver) isDemoted() (bool, error) {
	rows, err := m.query("SELECT CONCAT(@@global.read_only) AS v")
	return len(rows) > 0 && isOn(rows[0]["v"]), err
}

var mysqlErrorClasses = map[uint16]errorClass{
	1213: classConflict, // a deadlock, or a failed certification in Galera
	1020: classConflict, // the row has changed since the snapshot
	3101: classConflict, // a failed certification in Group Replication
	8002: classConflict, // TiDB: a row that was locked for update has changed
	8022: classConflict, // TiDB rolled the transaction back
	9007: classConflict, // TiDB: a write conflict
	1205: classLockTimeout,
	1290: classReadOnly,
	1792: classReadOnly,
	1836: classReadOnly,
	1049: classNoTable,
	1146: classNoTable,
	1044: classDenied,
	1142: classDenied,
	1227: classDenied,
	1047: classUnavailable, // Galera has no quorum
	1053: classUnavailable, // the server is shutting down
	1927: classUnavailable, // the connection was killed
}

func (*mysqlDriver) classify(err error) errorClass {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		if c, known := mysqlErrorClasses[e.Number]; known {
			return c
		}
		// The SQL standard reserves these states for a transaction that was rolled back.
		if state := string(e.SQLState[:]); state == "40000" || state == "40001" {
			return classConflict
		}
		return classOther
	}
	return classNoResponse
}

func (m *mysqlDriver) release() { _ = m.conn.Close() } // Close fails harmlessly on a closed socket.
