package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"

	"brownout/internal/sys/access"
	"brownout/internal/target/client"
)

// A conn is a connection to one node.
type conn struct {
	*grpc.ClientConn
	pb.KVClient
	dialErr  atomic.Pointer[error]    // the error of the latest dial; nil if it succeeded
	socket   atomic.Pointer[net.Conn] // the most recently dialed connection, or nil before the first successful dial
	timedOut atomic.Bool              // whether the latest request timed out
	callers  int                      // the number of callers that use it; guarded by [sharedConns]
}

// flowWindowBytes is a fixed flow-control window, as large as gRPC would let a dynamic window grow. With a dynamic
// window, gRPC would send a ping after each response to estimate the size.
const flowWindowBytes = 16 << 20

// newConn creates a gRPC client for addr without connecting yet. gRPC reconnects with backoff when the connection
// breaks, but never resends a request that a node may have received. connectTimeout bounds each attempt to connect:
// etcd listens before it serves, and never responds to a client that connects in between.
func newConn(
	l *login, connect access.DialFunc, connectTimeout time.Duration, options ...grpc.DialOption,
) (*conn, error) {
	connect = l.access.Dial(connect, "h2")
	c := &conn{}
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := connect(ctx, "tcp", addr)
		if err != nil {
			c.dialErr.Store(&err)
		} else {
			c.socket.Store(&conn)
			c.dialErr.Store(nil)
		}
		return client.NewFastConn(conn), err
	}
	cc, err := grpc.NewClient("passthrough:///"+l.addr, append([]grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(dial), grpc.WithUnaryInterceptor(l.interceptUnary),
		grpc.WithStreamInterceptor(l.interceptStream),
		// A reply may exceed the default limit of 4 MiB.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithDisableRetry(), grpc.WithDisableServiceConfig(), grpc.WithIdleTimeout(0),
		grpc.WithStaticStreamWindowSize(flowWindowBytes), grpc.WithStaticConnWindowSize(flowWindowBytes),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: 20 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2,
				MaxDelay: 100 * time.Millisecond,
			},
			MinConnectTimeout: connectTimeout,
		}),
	}, options...)...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", l.addr, err)
	}
	c.ClientConn, c.KVClient = cc, pb.NewKVClient(cc)
	return c, nil
}

// accessRefusal returns the [access.RefusedError] of the latest attempt to connect, or nil.
func (c *conn) accessRefusal() error {
	if err := c.dialErr.Load(); err != nil && access.IsRefused(*err) {
		return *err
	}
	if socket := c.socket.Load(); socket != nil {
		return access.ConnRefusalError(*socket)
	}
	return nil
}

// isHandshaking reports whether the node has accepted the TCP connection but has not completed the gRPC handshake.
func (c *conn) isHandshaking() bool {
	return c.socket.Load() != nil && c.GetState() == connectivity.Connecting
}

// waitReady waits until the gRPC connection is established. No request is sent before then.
func (c *conn) waitReady(ctx context.Context) error {
	c.Connect()
	for {
		switch s := c.GetState(); s {
		case connectivity.Ready:
			return nil
		case connectivity.TransientFailure, connectivity.Shutdown:
			if err := c.dialErr.Load(); err != nil {
				return *err
			}
			return cmp.Or(c.accessRefusal(), errors.New("the node does not speak gRPC yet"))
		case connectivity.Idle, connectivity.Connecting:
			if !c.WaitForStateChange(ctx, s) {
				return fmt.Errorf("connect: %w", context.Cause(ctx))
			}
		}
	}
}
