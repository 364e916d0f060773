package run

import "cmp"

// A Queueing names the queue in which requests waited, and what they waited behind. Of the two, the one that changed is
// reported as the cause.
type Queueing struct {
	Queue  string `json:"queue,omitempty"`  // one of the constants below, [QueueEventLoop] or [QueueGIL]
	Behind string `json:"behind,omitempty"` // what the lock's holder or the worker did, such as [BehindFsync]
	// MayBeLongPoll is set if the clients may have asked to wait for an event. Only the payload could tell.
	MayBeLongPoll bool `json:"may_be_long_poll,omitempty"`
}

// Values of [Queueing.Queue].
const (
	QueueLock      = "lock"
	QueueWorker    = "worker"
	QueueBandwidth = "bandwidth"
)

// Values of [Queueing.Behind].
const (
	BehindFsync  = "fsync"
	BehindFileIO = "file_io"
	BehindCPU    = "cpu"
	BehindCall   = "call"
	BehindSleep  = "sleep"
	BehindClient = "client"
)

var (
	queueTexts = map[string]string{
		QueueLock: "a lock", QueueWorker: "a free worker", QueueEventLoop: "the event loop", QueueGIL: "the GIL",
	}
	behindTexts = map[string]string{
		BehindFileIO: "file I/O", BehindCPU: "CPU work", BehindCall: "a call", BehindSleep: "a sleep",
		BehindClient: "a wait for a client",
	}
)

// WaitsFor says what requests waited for, as in "a lock, held during fsync". It returns "" if they did not queue.
func (q Queueing) WaitsFor() string {
	text := cmp.Or(queueTexts[q.Queue], q.Queue)
	behind := cmp.Or(behindTexts[q.Behind], q.Behind)

	switch {
	case q.MayBeLongPoll:
		return cmp.Or(text, "an event") + " (possibly long polls)"
	case behind == "":
		return text
	case q.Queue == QueueLock, q.Queue == QueueGIL:
		return text + ", held during " + behind
	}
	return text + ", behind " + behind
}
