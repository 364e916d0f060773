package main

import (
	"encoding/json"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	defectOnsetDelay = 2 * time.Second // time from the first write until a defect that stalls or hangs the store begins
	deliveryLag      = 3 * time.Second // how late watchers and consumers see a record, with the switch "lags"
	maxConnections   = 6               // connection limit, with the switch "few-connections"
)

// A store executes one request at a time. Unless a switch enables a defect, it syncs each change before any client can
// see it.
type store struct {
	*switchSet
	connections    atomic.Int64
	committedCount atomic.Int64 // number of records committed since the process started

	syncMu      sync.Mutex // guards journal and syncedCount; taken before mu
	journal     *os.File
	syncedCount int64

	mu              sync.Mutex // guards the fields below
	unsyncedRecords []record
	firstWrite      time.Time
	refusedValues   map[string]bool     // values whose writes the store always refuses
	changes         []record            // puts and deletes of all keys; the revision of changes[i] is i+1
	versions        map[string][]record // the puts and deletes of each key
	streams         map[string][]record // the messages of each stream; a message's offset is its index
	queues          map[string][]*job   // the unacknowledged messages of each queue
	locks           map[string]record   // the last grant, renewal or release of each lock
	maxFencingToken int                 // the highest fencing token

	revisionBeforeLastTxn int // the revision before the last transaction
}

// A session is the state of one connection.
type session struct {
	watch         *watch
	earlyConsumer bool // the consumer started before defectOnsetDelay had passed
	replyLate     bool // the reply to the current request is sent after the client's timeout
}

func serve(address, dir string, sw *switchSet) error {
	s, err := openStore(dir, sw)
	if err != nil {
		return err
	}
	return listen(address, s.serveConnection)
}

// openStore returns the store whose journal is in dir.
func openStore(dir string, sw *switchSet) (*store, error) {
	s := &store{
		switchSet:     sw,
		refusedValues: map[string]bool{},
		versions:      map[string][]record{},
		streams:       map[string][]record{},
		queues:        map[string][]*job{},
		locks:         map[string]record{},
	}
	return s, s.openJournal(dir)
}

// listen serves each connection to an address in a goroutine of its own.
func listen(address string, serveConnection func(net.Conn)) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go serveConnection(conn)
	}
}

func (s *store) serveConnection(conn net.Conn) {
	defer conn.Close()
	full := s.connections.Add(1) > maxConnections && s.isOn("few-connections")
	defer s.connections.Add(-1)
	requests := json.NewDecoder(conn)
	replies := json.NewEncoder(conn)
	var c session
	for {
		var req request
		if requests.Decode(&req) != nil {
			return
		}
		r := failureReply("too many connections")
		if !full {
			r = s.handleRequest(&c, req)
			s.sync()
		}
		if replies.Encode(r) != nil || full {
			return
		}
	}
}

// handleRequest executes a request, and applies the defects that are common to several workloads.
func (s *store) handleRequest(c *session, req request) reply {
	s.mu.Lock()
	defer s.mu.Unlock()
	write := req.Op == "put" || req.Op == "publish" || req.Op == "enqueue" || req.Op == "renew" || req.Op == "transact"
	read := req.Op == "get" || req.Op == "consume" || req.Op == "dequeue"
	switch {
	case write && s.isPastDefectOnset() && s.isOn("writes-wedge"):
		s.sleepUnlocked(time.Hour)
	case read && s.isPastDefectOnset() && s.isOn("reads-fail"):
		return failureReply("index unavailable")
	case s.refusedValues[req.Value], write && s.isOnEveryNth(50, "sheds-load"):
		return failureReply("busy")
	case write && s.isOnEveryNth(20, "drops-writes"):
		return successReply(nil)
	}
	c.replyLate = write && s.isOnEveryNth(lateReplyInterval(req.Op), "late-replies")
	r := s.execute(c, req)
	if c.replyLate {
		s.sleepUnlocked(milliseconds(req.TimeoutMS) + 100*time.Millisecond)
	}
	if write && s.isOnEveryNth(100, "applies-refused") {
		// Keep refusing this value, because a retry that succeeded would make the write legitimate.
		s.refusedValues[req.Value] = true
		return failureReply("busy")
	}
	return r
}

// lateReplyInterval returns n for a defect that delays every nth reply to op. At the operation's default rate, a few
// replies per second are then late.
func lateReplyInterval(op string) int {
	if op == "renew" {
		return 5
	}
	return 100
}

func (s *store) execute(c *session, req request) reply {
	switch req.Op {
	case "get":
		return s.get(req)
	case "put", "delete":
		return s.write(c, req)
	case "cas":
		return s.compareAndSwap(c, req)
	case "transact", "query":
		return s.transact(req)
	case "revision":
		return successReply(jsonObject{"revision": len(s.changes)})
	case "watch":
		return s.openWatch(c, req)
	case "poll":
		return s.poll(c, req)
	case "acquire":
		return s.acquire(req)
	case "renew":
		return s.renew(req)
	case "release":
		return s.release(req)
	case "inspect":
		return s.inspect(req)
	case "publish":
		return s.publish(req)
	case "enqueue":
		return s.enqueue(req)
	case "dequeue":
		return s.dequeue(req)
	case "ack":
		return s.ack(req)
	case "nack":
		return s.nack(req)
	case "consume":
		return s.consume(c, req)
	}
	return failureReply("unknown operation " + req.Op)
}

// isPastDefectOnset reports whether defectOnsetDelay has passed since the first write.
func (s *store) isPastDefectOnset() bool {
	return !s.firstWrite.IsZero() && time.Since(s.firstWrite) > defectOnsetDelay
}

// sleepUnlocked releases s.mu while it sleeps, so that other requests can run.
func (s *store) sleepUnlocked(d time.Duration) {
	s.mu.Unlock()
	defer s.mu.Lock()
	time.Sleep(d)
}

// awaitBatch polls next until it returns a batch for a watcher or a consumer. It returns an empty batch once the
// request's wait time has passed.
func (s *store) awaitBatch(req request, next func() []jsonObject) []jsonObject {
	deadline := time.Now().Add(milliseconds(req.Data.WaitMS))
	for {
		batch := next()
		if len(batch) > 0 || time.Now().After(deadline) {
			return batch
		}
		s.sleepUnlocked(20 * time.Millisecond)
	}
}

// isWithheld reports whether the switch "lags" still hides a record from watchers and consumers.
func (s *store) isWithheld(r record) bool { return time.Since(r.Time) < deliveryLag && s.isOn("lags") }
