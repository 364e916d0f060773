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

// definesLogins matches the lines of conf by which a scenario sets the server's passwords itself.
var definesLogins = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?im)^\s*(requirepass|user|aclfile)\s`)
})

// listenLines configure the port of a server or a Sentinel. With TLS, the links between the nodes use it too.
func listenLines(a *access.Access, port int) string {
	if !a.HasTLS() {
		return fmt.Sprint("port ", port)
	}
	return fmt.Sprintf("port 0\ntls-port %d\ntls-ca-cert-file %s\ntls-cert-file %s\ntls-key-file %s\n"+
		"tls-replication yes\ntls-cluster yes", port, kind.CAFile, kind.CertFile, kind.KeyFile)
}

// loginLines make replicas use the login. The server requires it, unless conf defines logins of its own.
func loginLines(l access.Login, conf string) string {
	password := cmp.Or(l.Password, l.Token)
	lines := []string{"masterauth " + quote(password)}
	if l.User != "" {
		lines = append(lines, "masteruser "+quote(l.User))
	}
	switch {
	case definesLogins().MatchString(conf):
	case l.User == "" || l.User == "default":
		lines = append(lines, "requirepass "+quote(password))
	default:
		lines = append(lines, "user default off ~* &* +@all", // it replays the append-only file
			fmt.Sprintf("user %s on #%x ~* &* +@all", quote(l.User), sha256.Sum256([]byte(password))))
	}
	return strings.Join(lines, "\n")
}

// quote makes any text one argument in a configuration file.
func quote(text string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(text) + `"`
}

// Admit implements [cluster.Guarded]. A ping needs no login, since NOAUTH is an answer.
func (*Server) Admit(ctx context.Context, n *cluster.Node, conn net.Conn) (net.Conn, error) {
	return n.Access().Secure(ctx, conn)
}
