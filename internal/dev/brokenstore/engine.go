package main

import (
	"encoding/json"
	"errors"
	"log"
	"net"
	"os"
	"path/filepath"
	"sync"
)

// The engine is a small log-structured key-value store. Without a switch, it relies only on what POSIX guarantees
// after a crash. Each switch adds one crash-consistency bug; engine_linux_test.go lists them. The files are:
//
//	wal/NNNNNN.log     segments of the write-ahead log
//	tables/NNNNNN.tbl  the changes of earlier segments
//	MANIFEST           the live tables, and the first segment that they do not cover
const (
	walDir       = "wal"
	tableDir     = "tables"
	manifestName = "MANIFEST"

	writesPerSegment = 100
	segmentsPerTable = 2 // the number of full segments that starts a flush
	maxTables        = 2 // one more table starts a compaction
)

// An engine executes one request at a time. Its process exits at the first failed file operation, because the state of
// the file is then unknown.
type engine struct {
	*switchSet
	dir string

	mu            sync.Mutex        // guards the fields below
	values        map[string]string // the value of each key; "" for a deleted key
	memtable      map[string]string // the changes that no table has yet
	manifest      manifest
	segment       *os.File // the last segment, open for appending
	segmentNumber int
	segmentWrites int // the number of changes in the last segment
}

func serveEngine(address, dir string, sw *switchSet) error {
	e, err := openEngine(dir, sw)
	if err != nil {
		return err
	}
	return listen(address, e.serveConnection)
}

// openEngine recovers the engine whose files are in dir, or creates an empty one.
func openEngine(dir string, sw *switchSet) (*engine, error) {
	e := &engine{switchSet: sw, dir: dir, values: map[string]string{}, memtable: map[string]string{}}
	// A killed process may have left names that are not durable. They are synced before anything depends on them.
	for _, name := range []string{walDir, tableDir, "."} {
		if err := errors.Join(os.MkdirAll(e.path(name), 0o755), syncDir(e.path(name))); err != nil {
			return nil, err
		}
	}
	if err := e.loadTables(); err != nil {
		return nil, err
	}
	if err := e.recoverLog(); err != nil {
		return nil, err
	}
	return e, e.removeObsoleteFiles()
}

func (e *engine) path(name string) string { return filepath.Join(e.dir, name) }

func (e *engine) serveConnection(conn net.Conn) {
	defer conn.Close()
	requests := json.NewDecoder(conn)
	replies := json.NewEncoder(conn)
	for {
		var req request
		if requests.Decode(&req) != nil || replies.Encode(e.execute(req)) != nil {
			return
		}
	}
}

func (e *engine) execute(req request) reply {
	e.mu.Lock()
	defer e.mu.Unlock()
	r := successReply(nil)
	current := e.values[req.Key]
	if current != "" && (req.Op == "get" || req.Op == "cas") {
		r.Result = &current
	}
	switch req.Op {
	case "get":
		return r
	case "cas":
		swapped := current == req.Expect
		r.Swapped = &swapped
		if !swapped {
			return r
		}
	case "put", "delete":
	default:
		return failureReply("unknown operation " + req.Op)
	}
	if err := e.write(req.Key, req.Value); err != nil {
		log.Fatal(err)
	}
	return r
}

// write makes a change durable and applies it. If the last segment is full, it first starts a new one, and does the
// flush and the compaction that are due.
func (e *engine) write(key, value string) error {
	if e.segmentWrites >= writesPerSegment {
		if err := e.startSegment(e.segmentNumber + 1); err != nil {
			return err
		}
		if err := e.maintainTables(); err != nil {
			return err
		}
	}
	if err := e.appendToLog(key, value); err != nil {
		return err
	}
	e.apply(key, value)
	return nil
}

func (e *engine) apply(key, value string) {
	e.values[key] = value
	e.memtable[key] = value
	e.segmentWrites++
}
