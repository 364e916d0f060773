package etcd

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"brownout/internal/history"
	"brownout/internal/workload/catalog"
)

// watchDialOptions set small fixed flow-control windows. They keep gRPC from growing its buffers, so that a slow
// watcher slows the node's stream.
var watchDialOptions = []grpc.DialOption{grpc.WithStaticStreamWindowSize(64 << 10), grpc.WithStaticConnWindowSize(1 << 20)}

// A watchStream is a gRPC stream with one watch. It does not require the node to have a leader, so it stays open on a
// partitioned node.
type watchStream struct {
	addr      string
	stream    pb.Watch_WatchClient
	responses chan *pb.WatchResponse // closed after err is set
	err       error
	cancel    context.CancelFunc
}

// openWatch replaces the client's watch, and waits until the node confirms the new one.
func (c *caller) openWatch(ctx context.Context, addr string, req history.Request) (*pb.ResponseHeader, error) {
	c.closeWatch()
	watchCtx, cancel := context.WithCancel(context.Background())
	defer context.AfterFunc(ctx, cancel)()
	w := &watchStream{addr: addr, responses: make(chan *pb.WatchResponse), cancel: cancel}
	created, err := w.create(watchCtx, c.conns[addr], req)
	if err != nil {
		cancel()
		return nil, err
	}
	c.watch = w
	go w.receive(watchCtx)
	return created.GetHeader(), nil
}

func (w *watchStream) create(ctx context.Context, conn *conn, req history.Request) (r *pb.WatchResponse, err error) {
	if w.stream, err = pb.NewWatchClient(conn.ClientConn).Watch(ctx); err != nil {
		return nil, err
	}
	end := []byte(req.Key)
	end[len(end)-1]++
	create := &pb.WatchCreateRequest{Key: []byte(req.Key), RangeEnd: end, StartRevision: catalog.QueryOf(req).From}
	// If Send fails, the Recv below reports the error.
	_ = w.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}})
	if r, err = w.stream.Recv(); err == nil && (r.GetCanceled() || !r.GetCreated()) {
		err = errors.New("the watch was not created: " + r.GetCancelReason())
	}
	return r, err
}

func (w *watchStream) receive(ctx context.Context) {
	defer close(w.responses)
	for {
		var r *pb.WatchResponse
		if r, w.err = w.stream.Recv(); w.err != nil {
			return
		}
		select {
		case w.responses <- r:
		case <-ctx.Done():
			w.err = ctx.Err()
			return
		}
	}
}

func (c *caller) closeWatch() {
	if c.watch != nil {
		c.watch.cancel()
		c.watch = nil
	}
}

// pollWatch returns the next response of the client's watch, or an empty answer if none arrives within q.WaitMS.
func (c *caller) pollWatch(ctx context.Context, q catalog.Query) (a catalog.Answer) {
	w := c.watch
	if w == nil {
		return catalog.Answer{Closed: "the connection was closed"}
	}
	if q.Progress {
		progress := &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}
		_ = w.stream.Send(&pb.WatchRequest{RequestUnion: progress}) // If the stream is broken, Recv reports the error.
	}
	wait := time.NewTimer(time.Duration(q.WaitMS) * time.Millisecond)
	defer wait.Stop()
	select {
	case <-ctx.Done():
	case <-wait.C:
	case r, open := <-w.responses:
		a = watchAnswer(r)
		if !open {
			a.Closed = w.err.Error()
		}
	}
	if a.Closed != "" || a.Compacted > 0 {
		c.closeWatch()
	}
	return a
}

func watchAnswer(r *pb.WatchResponse) (a catalog.Answer) {
	for _, e := range r.GetEvents() {
		event := toEntry(e.GetKv())
		event.Deleted = e.GetType() == mvccpb.Event_DELETE
		a.Events = append(a.Events, event)
	}
	switch {
	case r.GetCompactRevision() > 0:
		a.Compacted = r.GetCompactRevision()
	case r.GetCanceled():
		a.Closed = "cancelled: " + r.GetCancelReason()
	case a.Events == nil:
		a.Progress = r.GetHeader().GetRevision()
	}
	return a
}
