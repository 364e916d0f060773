package redis

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"

	"brownout/cluster"
	"brownout/internal/sys/access"
	"brownout/internal/target/kind"
)

// loginDirectivePattern matches the lines of the "conf" setting with which a scenario configures the server's passwords
// itself.
var loginDirectivePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?im)^\s*(requirepass|user|aclfile)\s`)
})

// listenDirectives returns the configuration lines for the port of a server or a Sentinel. If TLS is enabled, the
// connections between nodes use TLS too.
func listenDirectives(a *access.Access, port int) string {
	if !a.HasTLS() {
		return fmt.Sprint("port ", port)
	}
	return fmt.Sprintf("port 0\ntls-port %d\ntls-ca-cert-file %s\ntls-cert-file %s\ntls-key-file %s\n"+
		"tls-replication yes\ntls-cluster yes", port, kind.CAFile, kind.CertFile, kind.KeyFile)
}

// loginDirectives returns the configuration lines that make replicas authenticate with the credentials l. The lines
// also make the server require those credentials, unless conf defines its own.
func loginDirectives(l access.Login, conf string) string {
	password := cmp.Or(l.Password, l.Token)
	lines := []string{"masterauth " + quoteConfigArg(password)}
	if l.User != "" {
		lines = append(lines, "masteruser "+quoteConfigArg(l.User))
	}
	switch {
	case loginDirectivePattern().MatchString(conf):
	case l.User == "" || l.User == "default":
		lines = append(lines, "requirepass "+quoteConfigArg(password))
	default:
		// The default user is disabled but keeps its permissions, which are needed to replay the append-only file.
		lines = append(lines, "user default off ~* &* +@all",
			fmt.Sprintf("user %s on #%x ~* &* +@all", quoteConfigArg(l.User), sha256.Sum256([]byte(password))))
	}
	return strings.Join(lines, "\n")
}

// quoteConfigArg escapes text so that it is a single argument in a configuration file.
func quoteConfigArg(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(text) + `"`
}

// Admit implements [cluster.Guarded]. It performs the TLS handshake, if any. It does not log in, because a NOAUTH reply
// to a ping also shows that the server is alive.
func (*Server) Admit(ctx context.Context, n *cluster.Node, conn net.Conn) (net.Conn, error) {
	return n.Access().Secure(ctx, conn)
}
