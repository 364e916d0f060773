package zookeeper

import (
	"bufio"
	"errors"
	"time"

	"brownout/internal/history"
	"brownout/internal/target/client"
	"brownout/internal/target/kind"
	"brownout/internal/workload/catalog"
)

// In the lease workload, each lease is a separate session, and a lock is an ephemeral znode that holds the holder's
// name.

// optionTickTime is the client option that holds the tick time. ZooKeeper rounds a session's expiry up to the next
// tick.
const optionTickTime = "tick_time"

const (
	typeCreate2      = 15 // a create whose reply has the znode's metadata
	typeCloseSession = -11
	flagEphemeral    = 1
)

// Supports implements [client.ExtendedCaller].
func (*caller) Supports(kind history.Kind) bool { return catalog.IsLease(kind) }

func (o *operation) doLeaseOperation(req history.Request) (rep history.Reply, err error) {
	want := catalog.LeaseOf(req)
	var reply any
	switch {
	case req.Kind == catalog.Inspect:
		reply, err = o.readLockHolder()
	case req.Kind == catalog.Acquire:
		reply, err = o.acquire(want)
	case o.caller.leaseHolder == nil:
		o.result = client.Refused
		return rep, errors.New("this client has acquired no lease")
	case req.Kind == catalog.Renew:
		reply, err = o.renew(want.Holder)
	default:
		return rep, o.release(want.Holder)
	}
	rep.Data = catalog.Encode(reply)
	return rep, err
}

// readLockHolder returns the lock's holder. It first writes to the parent znode to make the read current, because a
// write needs a quorum and a sync does not.
func (o *operation) readLockHolder() (lock catalog.Inspection, err error) {
	path := o.path
	o.path = parentPath
	_, err = o.set(nil, anyVersion)
	o.path = path
	if err == nil {
		lock.Holder, _, err = o.get(false)
	}
	o.result = client.NotApplied // Whatever the error, the lock is unchanged.
	return lock, err
}

// acquire creates the lock's ephemeral znode in a new session. The zxid of the creation is the fencing token.
func (o *operation) acquire(want catalog.LeaseRequest) (got catalog.Acquisition, err error) {
	if holder, _, err := o.get(true); err != nil || holder != nil {
		return got, err
	}
	if _, err := o.createAt(parentPath, nil); err != nil {
		o.result = client.NotApplied
		return got, err
	}
	if o.caller.leaseHolder != nil {
		_ = o.caller.leaseHolder.Close() // The previous lease's session is left to expire.
	}
	o.caller.leaseHolder = newSessionCaller(o.caller.to, time.Duration(want.TTLMS)*time.Millisecond)
	err = o.inLeaseSession(func() error {
		c := o.caller
		c.sendBuf = c.sendBuf[:0]
		c.appendCreate(typeCreate2, o.path, &want.Holder, flagEphemeral)
		var m message
		code, err := o.roundTrip(client.OutcomeUnknown, func(in *bufio.Reader) (code replyCode, err error) {
			m, code, err = c.readReply(in, c.xid)
			return code, err
		})
		switch {
		case err != nil || code == codeNodeExists:
			return err
		case code != codeOK:
			return o.recordFailure(code)
		}
		m.readBuffer() // Skip the path in the reply.
		got = catalog.Acquisition{
			Acquired: true, Token: m.readLong(), TTLMS: c.session.timeout.Milliseconds(),
			SlackMS: kind.DurationSetting(c.to.Options, optionTickTime).Milliseconds(),
		}
		o.result = client.OutcomeUnknown
		return m.err
	})
	return got, err
}

// renew extends the lease by reconnecting its session. A ping would not be enough, because a follower replies to it and
// may never inform the leader. On a reconnect, the leader itself restarts the session's timeout. The write in
// readLockHolder then proves that this leader has not been replaced.
func (o *operation) renew(holder string) (catalog.Renewal, error) {
	var lock catalog.Inspection
	o.caller.leaseHolder.conns.Drop(o.caller.leaseHolder.attachedAddr)
	err := o.inLeaseSession(func() (err error) {
		lock, err = o.readLockHolder()
		return err
	})
	expired := isSessionExpired(err)
	if expired {
		lock, err = o.readLockHolder()
	}
	held := lock.Holder != nil && *lock.Holder == holder
	if err == nil && expired && held {
		err = errors.New("the session expired, but its znode exists")
	}
	o.result = client.OutcomeUnknown // Whatever the error, the session's timeout may have been restarted.
	return catalog.Renewal{Held: held}, err
}

// release closes the lease's session. If the session has already expired, release succeeds only if its znode is gone.
func (o *operation) release(holder string) error {
	err := o.inLeaseSession(o.closeSession)
	if !isSessionExpired(err) {
		return err
	}
	lock, inspectErr := o.readLockHolder()
	if inspectErr == nil && (lock.Holder == nil || *lock.Holder != holder) {
		return nil
	}
	o.result = client.Refused
	return err
}

func isSessionExpired(err error) bool {
	return errors.Is(err, errSessionExpired) || errors.Is(err, codeError(codeSessionExpired))
}

func (o *operation) closeSession() error {
	o.caller.sendBuf = o.caller.sendBuf[:0]
	f := o.caller.beginRequest(typeCloseSession)
	o.caller.sendBuf = f.finish()
	_, err := o.sendWrite()
	return err
}

// inLeaseSession runs do in the session that acquired the latest lease. If that session has expired, it is not replaced
// by a new session.
func (o *operation) inLeaseSession(do func() error) error {
	own := o.caller
	holder := o.caller.leaseHolder
	saved := holder.session
	holder.attachSessionTo(o.addr)
	o.caller = holder
	err := do()
	o.caller = own
	if holder.session.id == 0 {
		holder.session = saved
	}
	return err
}
