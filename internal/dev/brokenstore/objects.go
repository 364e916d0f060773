package main

import (
	"fmt"
	"io"
	"net/http"
	"time"
)

// An objectStore serves the keys of a store as the objects of an S3 bucket. That is also a plain key-value API with
// ETags, so it tests both of brownout's HTTP clients. A bucket is a key whose name begins with a slash.
type objectStore struct {
	*store
	startedAt time.Time
}

// An objectReply is an HTTP response. Without a status, the server closes the connection instead.
type objectReply struct {
	status     int
	etag, body string
}

func serveObjects(address, dir string, sw *switchSet) error {
	s := objectStore{&store{switchSet: sw, versions: map[string][]record{}}, time.Now()}
	if err := s.openJournal(dir); err != nil {
		return err
	}
	mux := http.NewServeMux()
	mux.Handle("/{bucket}", s)
	mux.Handle("/{bucket}/{key}", s)
	server := &http.Server{Addr: address, Handler: mux}
	if s.isOn("closes-idle") {
		server.IdleTimeout = 50 * time.Millisecond
	}
	return server.ListenAndServe()
}

// thankYouPage is a reply of another form than the usual one, which may or may not acknowledge a write.
const thankYouPage = "<html><body>Thank you</body></html>"

func (s objectStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	value, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	reply := s.handleObjectRequest(r, string(value))
	s.sync()
	if reply.status == 0 {
		panic(http.ErrAbortHandler)
	}
	if reply.etag != "" {
		w.Header().Set("ETag", reply.etag)
	}
	w.WriteHeader(reply.status)
	_, _ = io.WriteString(w, reply.body) // The client may have gone.
}

func (s objectStore) handleObjectRequest(r *http.Request, value string) objectReply {
	s.mu.Lock()
	defer s.mu.Unlock()
	bucket := "/" + r.PathValue("bucket")
	key := r.PathValue("key")
	hasRestarted := s.committedCount.Load() < int64(len(s.changes))
	hasJustRestarted := hasRestarted && time.Since(s.startedAt) < time.Second
	switch {
	case key == "":
		s.commit(record{Op: "put", Key: bucket})
		return objectReply{status: http.StatusOK}
	case s.versions[bucket] == nil, hasJustRestarted && s.isOn("finds-bucket-late"):
		return objectError(http.StatusNotFound, "NoSuchBucket")
	case r.Method == http.MethodGet:
		return s.getObject(key)
	case s.isPastDefectOnset() && s.isOnEveryNth(20, "drops-with-page"):
		return objectReply{status: http.StatusOK, body: thankYouPage}
	}
	reply := s.writeObject(r, key, value)
	switch {
	case reply.status != http.StatusOK || !s.isPastDefectOnset():
	case s.isOnEveryNth(20, "fails-after-commit"):
		return objectError(http.StatusServiceUnavailable, "SlowDown")
	case s.isOnEveryNth(20, "commits-with-page"):
		reply.body = thankYouPage
	case s.isOnEveryNth(20, "resets-after-commit"):
		return objectReply{}
	case r.Header.Get("If-Match") != "" && s.isOnEveryNth(5, "applies-refused"):
		return objectError(http.StatusPreconditionFailed, "PreconditionFailed")
	}
	return reply
}

func (s objectStore) getObject(key string) objectReply {
	current, found := s.lookup(key)
	switch {
	case !found, s.isPastDefectOnset() && s.isOnEveryNth(100, "hides-objects"):
		return objectError(http.StatusNotFound, "NoSuchKey")
	case s.isPastDefectOnset() && s.isOnEveryNth(100, "truncates"):
		current.Value = current.Value[:len(current.Value)/2]
	}
	return objectReply{http.StatusOK, etagOf(current.revision), current.Value}
}

// writeObject executes a PUT or a DELETE. The defects of conditions that begin late escape a client's test at the
// start.
func (s objectStore) writeObject(r *http.Request, key, value string) objectReply {
	var current record
	if all := s.versions[key]; all != nil {
		current = all[len(all)-1]
	}
	found := current.Op == "put"
	ifMatch := r.Header.Get("If-Match")
	holds := (ifMatch == "" || (found && ifMatch == etagOf(current.revision))) &&
		(r.Header.Get("If-None-Match") == "" || !found)
	switch {
	case !holds && (s.isOn("has-no-conditions") || (s.isPastDefectOnset() && s.isOn("ignores-conditions"))):
	case !holds, ifMatch != "" && s.isPastDefectOnset() && s.isOnEveryNth(5, "false-conflicts"):
		return objectError(http.StatusPreconditionFailed, "PreconditionFailed")
	case ifMatch != "" && s.isOn("racy-cas"):
		s.sleepUnlocked(50 * time.Millisecond)
	}
	switch {
	case r.Method == http.MethodDelete && s.isPastDefectOnset() && s.isOnEveryNth(3, "keeps-deleted"):
	case r.Method == http.MethodDelete:
		s.commit(record{Op: "delete", Key: key})
	default:
		s.commit(record{Op: "put", Key: key, Value: value})
	}
	return objectReply{status: http.StatusOK, etag: etagOf(len(s.changes))}
}

func etagOf(revision int) string { return fmt.Sprintf(`"%d"`, revision) }

func objectError(status int, code string) objectReply {
	return objectReply{status: status, body: "<Error><Code>" + code + "</Code></Error>"}
}
