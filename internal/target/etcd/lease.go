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

// optionElection is the client option that holds the election timeout. A newly elected leader extends every lease by
// that timeout.
const optionElection = "election"

// A locker implements the lease workload. A lock is a key that is attached to its holder's lease.
type locker struct {
	electionTimeout time.Duration
	leaseID         int64 // the lease ID of the latest successful acquire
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
		_, err = pb.NewLeaseClient(to).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: l.leaseID})
		if errors.Is(rpctypes.Error(err), rpctypes.ErrLeaseNotFound) {
			err = nil
		}
		return "", err
	default:
		reply, err = readLockHolder(ctx, to, req.Key)
	}
	return catalog.Encode(reply), err
}

// readLockHolder returns the holder of a lock. The read is linearizable regardless of the "reads" setting.
func readLockHolder(ctx context.Context, to *conn, key string) (catalog.Inspection, error) {
	r, err := to.Range(ctx, &pb.RangeRequest{Key: []byte(key)})
	return catalog.Inspection{Holder: firstValue(r.GetKvs())}, err
}

// acquire tries to take the lock by creating the key under a new lease. The key's revision is the fencing token. If
// another client creates the key first, the new lease is left to expire.
func (l *locker) acquire(
	ctx context.Context, to *conn, key string, want catalog.LeaseRequest,
) (none catalog.Acquisition, _ error) {
	if current, err := readLockHolder(ctx, to, key); err != nil || current.Holder != nil {
		return none, err
	}
	if err := l.estimateElectionTimeout(ctx, to); err != nil {
		return none, err
	}
	lease, err := pb.NewLeaseClient(to).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: (want.TTLMS + 999) / 1000})
	if err != nil {
		return none, err
	}
	create := newConditionalPut(compareRevision(key, 0), key, want.Holder)
	create.Success[0].GetRequestPut().Lease = lease.GetID()
	r, err := to.Txn(ctx, create)
	if !r.GetSucceeded() {
		return none, err
	}
	l.leaseID = lease.GetID()
	return catalog.Acquisition{
		Acquired: true, Token: r.GetHeader().GetRevision(), TTLMS: 1000 * lease.GetTTL(),
		SlackMS: l.electionTimeout.Milliseconds(),
	}, nil
}

// estimateElectionTimeout sets an upper bound on the election timeout if the server's settings are unknown. It requests
// a very short lease, because etcd raises a short TTL to 1.5 election timeouts, rounded up to seconds.
func (l *locker) estimateElectionTimeout(ctx context.Context, to *conn) error {
	if l.electionTimeout > 0 {
		return nil
	}
	shortest, err := pb.NewLeaseClient(to).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 1})
	l.electionTimeout = time.Duration(shortest.GetTTL()) * time.Second * 2 / 3
	return err
}

// renew sends one keep-alive for the lease. A leader replies to a keep-alive without consulting a quorum, so renew
// confirms a "no such lease" reply with a linearizable read.
func (l *locker) renew(ctx context.Context, to *conn, key, holder string) (catalog.Renewal, error) {
	stream, err := pb.NewLeaseClient(to).LeaseKeepAlive(ctx)
	if err == nil {
		err = stream.Send(&pb.LeaseKeepAliveRequest{ID: l.leaseID})
	}
	if err != nil && !errors.Is(err, io.EOF) { // If Send returns io.EOF, Recv returns the actual error.
		return catalog.Renewal{}, err
	}
	r, err := stream.Recv()
	if err != nil || r.GetTTL() > 0 {
		return catalog.Renewal{Held: true}, err
	}
	current, err := readLockHolder(ctx, to, key)
	if err == nil && current.Holder != nil && *current.Holder == holder {
		err = errors.New("the keep-alive found no lease, but its key exists")
	}
	return catalog.Renewal{}, err
}
