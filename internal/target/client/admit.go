package client

import (
	"context"

	"brownout/internal/sys/access"
	"brownout/internal/workload"
)

// An AccessChecker is a [Caller] whose server checks a client's credentials only when the first request arrives.
type AccessChecker interface {
	// Admit tests whether the server accepts the client's credentials, by sending a request without side effects. key
	// is one of the workload's keys. ctx has a deadline.
	Admit(ctx context.Context, addr, key string) error
}

// CheckAccess connects to a node in the same way as the load, to test the credentials and TLS settings. It returns an
// [access.RefusedError] or nil. Any other failure is left for the operations to report. ctx must have a deadline.
func (d *Dialer) CheckAccess(ctx context.Context, to workload.Cluster, addr, key string) error {
	call, err := d.New(to)
	if err != nil {
		return nil
	}
	defer call.Close()
	switch c := call.(type) {
	case AccessChecker:
		err = c.Admit(ctx, addr, key)
	case Opener:
		if deadline, _ := ctx.Deadline(); to.Access != nil {
			err = c.Open(ctx, addr, deadline)
		}
	}
	if !access.IsRefused(err) {
		return nil
	}
	return err
}
