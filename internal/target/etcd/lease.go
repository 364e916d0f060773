package etcd

import (
	"context"
	"errors"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"brownout/internal/history"
	"brownout/internal/workload/catalog"
)

// optionElection gives clients the election timeout, by which a new leader extends every lease.
const optionElection = "election"

// A locker implements the lease workload. A lock is a key that is attached to its holder's lease.
type locker struct {
	election time.Duration
	lease    int64 // of the latest acquire that succeeded
}

func (l *locker) do(ctx context.Context, to *conn, req history.Request) (history.Data, error) {
	want := catalog.LeaseOf(req)
	var reply any
	var err error
	switch req.Kind {
	case catalog.Acquire:
		reply, err = l.acquire(ctx, to, req.Key, want)
	case catalog.Renew:
		reply, err = l.renew(ctx, to, req.Key, want.Holder)
	case catalog.Release:
		_, err = pb.NewLeaseClient(to).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: l.lease})
		if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
			err = nil
		}
		return "", err
	default:
		reply, err = inspect(ctx, to, req.Key)
	}
	return catalog.Encode(reply), err
}

// inspect is linearizable whatever the setting reads is.
func inspect(ctx context.Context, to *conn, key string) (catalog.Inspection, error) {
	r, err := to.Range(ctx, &pb.RangeRequest{Key: []byte(key)})
	return catalog.Inspection{Holder: value(r.GetKvs())}, err
}

// acquire creates the key under a new lease. Its revision is the fencing token. A lease that lost the race expires.
func (l *locker) acquire(
	ctx context.Context, to *conn, key string, want catalog.LeaseRequest,
) (none catalog.Acquisition, _ error) {
	if now, err := inspect(ctx, to, key); err != nil || now.Holder != nil {
		return none, err
	}
	if err := l.learnElection(ctx, to); err != nil {
		return none, err
	}
	lease, err := pb.NewLeaseClient(to).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: (want.TTLMS + 999) / 1000})
	if err != nil {
		return none, err
	}
	create := putIf(revisionIs(key, 0), key, want.Holder)
	create.Success[0].GetRequestPut().Lease = lease.GetID()
	r, err := to.Txn(ctx, create)
	if !r.GetSucceeded() {
		return none, err
	}
	l.lease = lease.GetID()
	return catalog.Acquisition{
		Acquired: true, Token: r.GetHeader().GetRevision(), TTLMS: 1000 * lease.GetTTL(),
		SlackMS: l.election.Milliseconds(),
	}, nil
}

// learnElection bounds the election timeout of a server whose settings are unknown. etcd raises a short TTL to one and
// a half election timeouts, rounded up to seconds.
func (l *locker) learnElection(ctx context.Context, to *conn) error {
	if l.election > 0 {
		return nil
	}
	shortest, err := pb.NewLeaseClient(to).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 1})
	l.election = time.Duration(shortest.GetTTL()) * time.Second * 2 / 3
	return err
}

// renew sends one keep-alive. A leader answers it without a quorum, so "no such lease" is confirmed by a read.
func (l *locker) renew(ctx context.Context, to *conn, key, holder string) (catalog.Renewal, error) {
	stream, err := pb.NewLeaseClient(to).LeaseKeepAlive(ctx)
	if err == nil {
		err = stream.Send(&pb.LeaseKeepAliveRequest{ID: l.lease})
	}
	if err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv has the cause
		return catalog.Renewal{}, err
	}
	r, err := stream.Recv()
	if err != nil || r.GetTTL() > 0 {
		return catalog.Renewal{Held: true}, err
	}
	now, err := inspect(ctx, to, key)
	if err == nil && now.Holder != nil && *now.Holder == holder {
		err = errors.New("the keep-alive found no lease, but its key exists")
	}
	return catalog.Renewal{}, err
}
