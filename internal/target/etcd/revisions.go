package etcd

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"brownout/internal/history"
	"brownout/internal/workload/catalog"
)

func toEntry(kv *mvccpb.KeyValue) catalog.Entry {
	return catalog.Entry{Key: string(kv.GetKey()), Value: string(kv.GetValue()), Revision: kv.GetModRevision()}
}

func (c *caller) readRange(ctx context.Context, kv pb.KVClient, req history.Request, a *catalog.Answer) (
	*pb.ResponseHeader, error,
) {
	q := catalog.QueryOf(req)
	r, err := kv.Range(ctx, &pb.RangeRequest{
		Key: []byte(req.Key), RangeEnd: []byte(q.End), Limit: int64(q.Limit), Serializable: c.staleReads,
	})
	for _, kv := range r.GetKvs() {
		a.Keys = append(a.Keys, toEntry(kv))
	}
	a.Stale = c.staleReads
	return r.GetHeader(), err
}

// runWatchTxn runs a transaction of the watch workload, which deletes one key and writes several others. It may
// also read at a past revision, and is aborted if etcd does not have that revision.
func (c *caller) runWatchTxn(
	ctx context.Context, kv pb.KVClient, req history.Request, a *catalog.Answer,
) (*pb.ResponseHeader, error) {
	q := catalog.QueryOf(req)
	remove := &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(q.Delete)}}
	ops := []*pb.RequestOp{{Request: remove}}
	for _, key := range append(q.Put, req.Key) {
		put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(key), Value: []byte(req.Value)}}
		ops = append(ops, &pb.RequestOp{Request: put})
	}
	if q.ReadBack > 0 {
		read := &pb.RangeRequest{Key: []byte(req.Key), Revision: max(c.lastRevision-q.ReadBack, 1)}
		ops = append(ops, &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: read}})
	}
	r, err := kv.Txn(ctx, &pb.TxnRequest{Success: ops})
	// etcd checks the revisions of a transaction's reads before it executes any of its operations.
	if isEtcdError(err, rpctypes.ErrGRPCCompacted, rpctypes.ErrGRPCFutureRev) {
		return nil, fmt.Errorf("%w: %s", history.ErrAborted, status.Convert(err).Message())
	}
	if results := r.GetResponses(); len(results) > 0 {
		a.Absent = results[0].GetResponseDeleteRange().GetDeleted() == 0
	}
	return r.GetHeader(), err
}

// currentHeader does a linearizable read and returns its header, which holds the current revision.
func currentHeader(ctx context.Context, kv pb.KVClient) (*pb.ResponseHeader, error) {
	r, err := kv.Range(ctx, &pb.RangeRequest{Key: []byte{0}, CountOnly: true})
	return r.GetHeader(), err
}

// compact discards the history before the current revision. It has no effect if another compaction was faster.
func compact(ctx context.Context, kv pb.KVClient, a *catalog.Answer) (*pb.ResponseHeader, error) {
	h, err := currentHeader(ctx, kv)
	if err != nil {
		return nil, err
	}
	if _, err = kv.Compact(ctx, &pb.CompactionRequest{Revision: h.GetRevision()}); err == nil {
		a.Compacted = h.GetRevision()
	} else if status.Convert(err).Message() != rpctypes.ErrorDesc(rpctypes.ErrGRPCCompacted) {
		return nil, err
	}
	return h, nil
}
