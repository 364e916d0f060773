package etcd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"brownout/cluster"
	"brownout/internal/sys/access"
	"brownout/internal/target/inside"
	"brownout/internal/target/kind"
)

// accessFlags returns etcd's command-line flags for authentication and for TLS on the client port.
func accessFlags(a *access.Access) (flags []string) {
	if a.HasLogin() {
		// At the default bcrypt cost, the login for a status query can time out on a busy host.
		flags = append(flags, "--bcrypt-cost=4")
	}
	if a.HasTLS() {
		flags = append(flags, "--trusted-ca-file="+kind.CAFile, "--cert-file="+kind.CertFile,
			"--key-file="+kind.KeyFile)
	}
	return flags
}

// enableAuth turns on authentication in an etcd that brownout started, if a password is configured and it is not on
// yet. The configured user gets the role from the settings, by default root.
func (s *Server) enableAuth(ctx context.Context, n *cluster.Node) error {
	l := n.Access().Login()
	if s.Path == "" || l.Password == "" || s.authEnabled.Load() {
		return nil
	}
	if !s.authMu.TryLock() {
		return errors.New("authentication is being enabled")
	}
	defer s.authMu.Unlock()
	c, err := s.conn(n)
	if err != nil {
		return err
	}
	api := pb.NewAuthClient(c.ClientConn)
	// An earlier attempt may have timed out halfway, so "already exists" is not an error.
	recordError := func(_ any, failed error) {
		if !isEtcdError(failed, rpctypes.ErrGRPCUserAlreadyExist, rpctypes.ErrGRPCRoleAlreadyExist) {
			err = cmp.Or(err, failed)
		}
	}
	recordError(api.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: rootUser}))
	addUser := func(user, role string) {
		recordError(api.UserAdd(ctx, &pb.AuthUserAddRequest{Name: user, Password: l.Password}))
		recordError(api.UserGrantRole(ctx, &pb.AuthUserGrantRoleRequest{User: user, Role: role}))
	}
	addUser(rootUser, rootUser)
	role := cmp.Or(s.Config[optionRole], rootUser)
	if role == readWriteRole {
		allKeys := &authpb.Permission{PermType: authpb.Permission_READWRITE, Key: []byte{0}, RangeEnd: []byte{0}}
		recordError(api.RoleAdd(ctx, &pb.AuthRoleAddRequest{Name: role}))
		recordError(api.RoleGrantPermission(ctx, &pb.AuthRoleGrantPermissionRequest{Name: role, Perm: allKeys}))
	}
	if userOf(l) != rootUser {
		addUser(userOf(l), role)
	}
	if err == nil {
		recordError(api.AuthEnable(ctx, &pb.AuthEnableRequest{}))
	}
	if err != nil {
		return fmt.Errorf("enable authentication: %w", normalizeTimeout(err))
	}
	s.authEnabled.Store(true)
	return nil
}

// explainError returns the authentication or TLS error that caused a query to fail, if there is one. Otherwise it
// returns err, with a gRPC timeout converted by [normalizeTimeout].
func (s *Server) explainError(ctx context.Context, n *cluster.Node, c *conn, err error) error {
	if refused := c.accessRefusal(); refused != nil {
		return refused
	}
	if s.Path == "" && !s.statusSeen.Load() && c.socket.Load() != nil && !access.IsRefused(err) {
		return cmp.Or(n.Access().MissingTLS(ctx, inside.Dialer(n), n.Addr(s.port)), normalizeTimeout(err))
	}
	return normalizeTimeout(err)
}

// Admit implements [cluster.Guarded]. It performs the TLS handshake on conn if the node uses TLS.
func (*Server) Admit(ctx context.Context, n *cluster.Node, conn net.Conn) (net.Conn, error) {
	return n.Access().Secure(ctx, conn)
}
