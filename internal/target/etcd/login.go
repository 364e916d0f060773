package etcd

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"brownout/internal/sys/access"
)

// A login adds an auth token to the requests for one node. All connections to the node share it, because a token costs
// etcd a bcrypt hash and a Raft entry.
type login struct {
	loginKey
	renewSemaphore chan struct{}          // a semaphore, held by the goroutine that is fetching a token
	token          atomic.Pointer[string] // nil before the first login; "" while etcd has auth disabled
}

type loginKey struct {
	access *access.Access
	addr   string
	user   string
}

var sharedLogins sync.Map // sharedLogins maps each loginKey to its shared *login.

// loginFor returns the login to the node at addr. If user is "", it logs in as the user that a names.
func loginFor(a *access.Access, addr, user string) *login {
	key := loginKey{a, addr, cmp.Or(user, userOf(a.Login()))}
	l := &login{loginKey: key, renewSemaphore: make(chan struct{}, 1)}
	if given := a.Login(); given.Password == "" {
		l.token.Store(&given.Token)
		return l
	}
	shared, _ := sharedLogins.LoadOrStore(key, l)
	return shared.(*login)
}

// A loginError means that a login attempt neither succeeded nor was refused. The request that needed the login was not
// applied.
type loginError struct{ error }

func (e loginError) Unwrap() error { return e.error }

// isEtcdError reports whether err is one of the known etcd errors. Some calls return them without the prefix
// "etcdserver".
func isEtcdError(err error, known ...error) bool {
	return err != nil && slices.ContainsFunc(known, func(k error) bool {
		return strings.HasSuffix(status.Convert(err).Message(), strings.TrimPrefix(rpctypes.ErrorDesc(k), "etcdserver"))
	})
}

// isTokenRejected reports whether etcd rejected a request, without applying it, because its token is missing or
// invalid.
func isTokenRejected(err error) bool {
	return isEtcdError(err, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCInvalidAuthToken,
		rpctypes.ErrGRPCAuthOldRevision)
}

// isPermissionDenied reports whether err means that the user lacks a permission or does not exist. The user may be the
// name in the client's certificate.
func isPermissionDenied(err error) bool {
	return isEtcdError(err, rpctypes.ErrGRPCPermissionDenied, rpctypes.ErrGRPCUserNotFound) ||
		(err != nil && strings.HasSuffix(err.Error(), "auth: user not found"))
}

// renewToken logs in to replace the stale token, unless another goroutine has already replaced it.
func (l *login) renewToken(ctx context.Context, cc *grpc.ClientConn, stale *string) error {
	if l.token.Load() != stale {
		return nil
	}
	select {
	case l.renewSemaphore <- struct{}{}:
		defer func() { <-l.renewSemaphore }()
	case <-ctx.Done():
		return loginError{status.FromContextError(ctx.Err()).Err()}
	}
	if l.token.Load() != stale {
		return nil
	}
	request := &pb.AuthenticateRequest{Name: l.user, Password: l.access.Login().Password}
	r, err := pb.NewAuthClient(cc).Authenticate(ctx, request)
	switch {
	case isEtcdError(err, rpctypes.ErrGRPCAuthFailed):
		return l.access.LoginRefused(l.addr, status.Convert(err).Message())
	case err != nil && !isEtcdError(err, rpctypes.ErrGRPCAuthNotEnabled): // a setup step may enable authentication later
		return loginError{err}
	}
	l.token.Store(new(r.GetToken()))
	return nil
}

// rootUser is the name of etcd's administrator, and also the name of its role.
const rootUser = "root"

func userOf(l access.Login) string { return cmp.Or(l.User, rootUser) }

func withToken(ctx context.Context, token *string) context.Context {
	if token == nil || *token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, *token)
}

// interceptUnary sends a request with the token. If etcd rejects the token, as it does after a restart, interceptUnary
// logs in and sends the request again.
func (l *login) interceptUnary(
	ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker,
	options ...grpc.CallOption,
) error {
	if strings.HasSuffix(method, "/Authenticate") {
		return invoke(ctx, method, req, reply, cc, options...)
	}
	token := l.token.Load()
	err := invoke(withToken(ctx, token), method, req, reply, cc, options...)
	anonymous := token == nil || *token == ""
	if l.access.Login().Password != "" && (isTokenRejected(err) || (anonymous && isPermissionDenied(err))) {
		if err := l.renewToken(ctx, cc, token); err != nil {
			return err
		}
		token = l.token.Load()
		err = invoke(withToken(ctx, token), method, req, reply, cc, options...)
		// The node has restarted again, or authentication has just been enabled.
		if isTokenRejected(err) || (*token == "" && isPermissionDenied(err)) {
			return loginError{err}
		}
	}
	switch {
	case isTokenRejected(err):
		return l.access.LoginRefused(l.addr, status.Convert(err).Message())
	case isPermissionDenied(err):
		return access.NewForbiddenError(l.addr, path.Base(method)+": "+status.Convert(err).Message())
	}
	return err
}

// interceptStream opens a stream with the token. etcd checks the token per message and not when the stream opens, so a
// serializable read is sent first to renew a stale token.
func (l *login) interceptStream(
	ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer,
	options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	if l.access.Login().Password != "" {
		if err := checkReadAccess(ctx, cc, "k0"); errors.As(err, new(loginError)) {
			return nil, err
		}
	}
	return open(withToken(ctx, l.token.Load()), desc, cc, method, options...)
}

// checkReadAccess sends a cheap serializable read of key, which fails if the client may not read it.
func checkReadAccess(ctx context.Context, cc *grpc.ClientConn, key string) error {
	_, err := pb.NewKVClient(cc).Range(ctx, &pb.RangeRequest{Key: []byte(key), Serializable: true, CountOnly: true})
	return err
}

// Admit implements [client.AccessChecker]. It tests the client's credentials by reading key.
func (c *caller) Admit(ctx context.Context, addr, key string) error {
	deadline, _ := ctx.Deadline()
	if err := c.Open(ctx, addr, deadline); err != nil {
		return cmp.Or(c.access.MissingTLS(ctx, c.connect, addr), err)
	}
	return checkReadAccess(ctx, c.conns[addr].ClientConn, key)
}
