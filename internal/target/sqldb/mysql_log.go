package sqldb

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// logSettingsLifetime is how long a connection reuses the server's replication settings, which are slow to list.
const logSettingsLifetime = 2 * time.Second

// These are the servers' defaults. A replica drops a silent connection after the first, and reconnects after the second.
const (
	defaultNetTimeout   = time.Minute
	defaultConnectRetry = time.Minute
)

// filterVariables hold the replication filters of a MariaDB server. MySQL lacks them, and logs an empty transaction in
// place of a filtered one.
var filterVariables = []string{
	"replicate_do_db", "replicate_do_table", "replicate_wild_do_table",
	"replicate_ignore_db", "replicate_ignore_table", "replicate_wild_ignore_table",
}

func (m *mysqlDriver) queryLog() (LogState, error) {
	if time.Since(m.logSettingsAt) > logSettingsLifetime {
		settings, err := m.showGlobal("VARIABLES", "'server_id', 'read_only', 'log_bin', 'gtid_mode', "+
			"'gtid_domain_id', 'group_replication_group_name', 'wsrep_provider', 'wsrep_on', "+
			"'log_slave_updates', '"+strings.Join(filterVariables, "', '")+"'")
		if err != nil {
			return LogState{}, fmt.Errorf("read the replication settings: %w", err)
		}
		m.logSettings = settings
		m.logSettingsAt = time.Now()
	}

	if isGalera(m.logSettings) {
		return m.queryGaleraLog()
	}
	if group := m.logSettings["group_replication_group_name"]; group != "" {
		return m.queryGroupLog(strings.ToLower(group))
	}
	return m.queryBinlog()
}

func (m *mysqlDriver) queryGaleraLog() (LogState, error) {
	status, err := m.showGlobal("STATUS", "'wsrep_last_committed', 'wsrep_cluster_state_uuid'")
	if err != nil {
		return LogState{}, fmt.Errorf("read wsrep_last_committed: %w", err)
	}
	committed, err := strconv.ParseUint(status["wsrep_last_committed"], 10, 63) // It is -1 or 2^64-1 if undefined.
	if err != nil {
		return LogState{}, fmt.Errorf("wsrep_last_committed is %q", status["wsrep_last_committed"])
	}
	return LogState{log: status["wsrep_cluster_state_uuid"], position: committed}, nil
}

// queryGroupLog returns the state of a member of a replication group. It counts the group's transactions, because each
// writer takes their numbers from a block of its own.
func (m *mysqlDriver) queryGroupLog(group string) (LogState, error) {
	executed, err := m.queryExecutedGTIDs()
	return LogState{log: group, position: executed[group].count, binlog: binlogState{executed: executed}}, err
}

func (m *mysqlDriver) queryExecutedGTIDs() (gtidSet, error) {
	row, err := m.queryRow("SELECT @@global.gtid_executed AS executed")
	if err != nil {
		return nil, fmt.Errorf("read gtid_executed: %w", err)
	}
	return parseMySQLGTIDs(row["executed"])
}

// queryBinlog returns the state of a source or replica in asynchronous or semi-synchronous replication.
func (m *mysqlDriver) queryBinlog() (LogState, error) {
	_, isMariaDB := m.logSettings["gtid_domain_id"]
	hasGTIDs := isMariaDB || m.logSettings["gtid_mode"] == "ON"

	statements := []string{"SHOW REPLICA STATUS", "SHOW SLAVE STATUS"}
	if isMariaDB {
		statements = []string{"SHOW ALL SLAVES STATUS"}
	}
	channels, err := m.queryAnySyntax(statements...)
	if isOptional := hasGTIDs && m.classify(err) == classDenied; err != nil && !isOptional {
		return LogState{}, fmt.Errorf("read the replica status: %w", err)
	}

	state := parseChannels(channels)
	if err != nil { // The user may not list the channels.
		state.reconnectTime = defaultNetTimeout + defaultConnectRetry
		state.hidesDelay = true
	}
	binlog := &state.binlog
	binlog.serverID = m.logSettings["server_id"]
	binlog.enabled = isOn(m.logSettings["log_bin"])
	binlog.readOnly = isOn(m.logSettings["read_only"])
	hasFilter := slices.ContainsFunc(filterVariables, func(name string) bool { return m.logSettings[name] != "" })
	binlog.isFiltered = hasFilter && isOn(m.logSettings["log_slave_updates"])

	switch {
	case isMariaDB:
		binlog.executed, binlog.replicated, err = m.queryMariaDBGTIDs()
	case hasGTIDs:
		binlog.executed, err = m.queryExecutedGTIDs()
		binlog.replicated = binlog.executed
	case binlog.enabled:
		binlog.written, err = m.queryBinlogEnd()
	}
	return state, err
}

// parseChannels parses the rows of SHOW REPLICA STATUS, with old or new column names.
func parseChannels(rows []map[string]string) LogState {
	state := LogState{isReplica: len(rows) > 0}
	for _, row := range rows {
		seconds, _ := strconv.Atoi(row["SQL_Delay"]) // A server without this column has no delay.
		state.delay = max(state.delay, time.Duration(seconds)*time.Second)
		state.reconnectTime = max(state.reconnectTime, reconnectTimeOf(row))

		// A replica that has applied nothing names no file, and gets the zero value.
		applied, _ := parseCoordinates(
			cmp.Or(row["Relay_Source_Log_File"], row["Relay_Master_Log_File"]),
			cmp.Or(row["Exec_Source_Log_Pos"], row["Exec_Master_Log_Pos"]))
		state.binlog.channels = append(state.binlog.channels,
			channel{sourceID: cmp.Or(row["Source_Server_Id"], row["Master_Server_Id"]), applied: applied})
	}
	return state
}

// reconnectTimeOf returns how long a channel may take to reconnect, or 0 if one of its threads has stopped.
func reconnectTimeOf(row map[string]string) time.Duration {
	receiver := cmp.Or(row["Replica_IO_Running"], row["Slave_IO_Running"])
	applier := cmp.Or(row["Replica_SQL_Running"], row["Slave_SQL_Running"])
	if receiver == "No" || applier != "Yes" {
		return 0
	}
	seconds, _ := strconv.Atoi(row["Connect_Retry"])
	return defaultNetTimeout + time.Duration(seconds)*time.Second
}

func (m *mysqlDriver) queryMariaDBGTIDs() (executed, replicated gtidSet, err error) {
	row, err := m.queryRow("SELECT @@global.gtid_current_pos AS executed, @@global.gtid_slave_pos AS replicated")
	if err != nil {
		return nil, nil, fmt.Errorf("read gtid_current_pos: %w", err)
	}
	if executed, err = parseMariaDBGTIDs(row["executed"]); err != nil {
		return nil, nil, err
	}
	replicated, err = parseMariaDBGTIDs(row["replicated"])
	return executed, replicated, err
}

func (m *mysqlDriver) queryBinlogEnd() (coordinates, error) {
	row, err := m.queryRow("SHOW BINARY LOG STATUS", "SHOW MASTER STATUS")
	if err != nil {
		return coordinates{}, fmt.Errorf("read the binary log's status: %w", err)
	}
	return parseCoordinates(row["File"], row["Position"])
}

// queryRow is like queryAnySyntax, but returns the first row.
func (m *mysqlDriver) queryRow(statements ...string) (map[string]string, error) {
	rows, err := m.queryAnySyntax(statements...)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errors.New("the result is empty")
	}
	return rows[0], nil
}
