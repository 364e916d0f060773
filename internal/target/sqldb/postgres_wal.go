package sqldb

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// walQuery returns a [walStatus], and needs no privilege. A primary sends only the WAL that it has flushed, so a
// standby may never reach the primary's insert or write location.
const walQuery = `SELECT CASE WHEN pg_is_in_recovery() THEN json_build_object(
	'standby', true,
	'applied', pg_last_wal_replay_lsn() - '0/0',
	'received', pg_last_wal_receive_lsn() - '0/0',
	'paused', pg_is_wal_replay_paused(),
	'restores', current_setting('restore_command', true) <> '',
	'delay', extract(epoch FROM current_setting('recovery_min_apply_delay', true)::interval))
ELSE json_build_object('applied', pg_current_wal_flush_lsn() - '0/0') END`

// A walStatus is a server's reply to walQuery. Locations are in bytes.
type walStatus struct {
	Standby  bool    `json:"standby"`
	Applied  uint64  `json:"applied"`
	Received uint64  `json:"received"` // 0 if the standby has not tried to stream
	Paused   bool    `json:"paused"`
	Restores bool    `json:"restores"` // whether the standby reads a WAL archive
	Delay    float64 `json:"delay"`    // in seconds
}

const (
	walPageSize = 8 << 10
	// maxPartialRecord is the most WAL that is taken for the first part of one record.
	maxPartialRecord = 8 * walPageSize
)

func (p *postgresDriver) queryLog() (LogState, error) {
	if p.systemID == "" { // This query reads the node's disk, so it runs only once.
		id, err := p.queryRequired("SELECT system_identifier FROM pg_control_system()")
		if err != nil {
			return LogState{}, fmt.Errorf("read the system identifier: %w", err)
		}
		p.systemID = id
	}

	reply, err := p.queryRequired(walQuery)
	if err != nil {
		return LogState{}, fmt.Errorf("read the WAL location: %w", err)
	}
	return parseWALStatus(p.systemID, reply)
}

// queryRequired is like queryValue, but returns an error if the result has no row.
func (p *postgresDriver) queryRequired(statement string) (string, error) {
	value, err := p.queryValue(statement)
	if err != nil {
		return "", err
	}
	if value == nil {
		return "", errors.New("the result is empty")
	}
	return *value, nil
}

func parseWALStatus(systemID, reply string) (LogState, error) {
	var wal walStatus
	if err := json.Unmarshal([]byte(reply), &wal); err != nil || wal.Applied == 0 {
		return LogState{}, fmt.Errorf("the server reports no WAL location: %.100q", reply)
	}
	if wal.Restores && wal.Received == 0 {
		return LogState{}, errors.New("the standby reads an archive, which lacks the primary's latest WAL")
	}

	state := LogState{
		log: systemID, position: wal.Applied,
		isReplica: wal.Standby, delay: time.Duration(wal.Delay * float64(time.Second)),
	}
	if wal.awaitsRestOfRecord() {
		state.position = wal.Received
	}
	return state, nil
}

// awaitsRestOfRecord reports whether a standby has applied all that it can of the WAL that it received. Between commits
// a primary flushes only full pages, which may end within a record. If it is idle, the rest follows many seconds later.
func (w walStatus) awaitsRestOfRecord() bool {
	endsAtPage := w.Received%walPageSize == 0
	fitsOneRecord := w.Applied < w.Received && w.Received-w.Applied <= maxPartialRecord
	return endsAtPage && fitsOneRecord && !w.Paused
}
