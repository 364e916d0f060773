package scenarios

import (
	"fmt"
	"slices"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/target/kind"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// authSpec returns the spec that decodes target.auth. *v stays nil if the file lacks that field.
func authSpec(v **plan.Auth) *spec.Spec {
	a := new(plan.Auth)
	return &spec.Spec{
		Doc: "the credentials with which brownout logs in to the nodes. For a built-in store, brownout also " +
			"configures the nodes to require them. kvserver has no logins",
		BeforeDecode: func(*yamldoc.Node) { *v = a },
		Fields: []spec.Field{
			spec.Optional("user", spec.LazyText("the user name for logging in to the nodes. The default is `default` "+
				"for Redis, `postgres` for PostgreSQL, and `root` for etcd and MySQL", "app",
				func() *string { return &a.User })),
			spec.Optional("password", spec.LazyText("the password for logging in to the nodes. brownout masks it as a "+
				"secret", "example",
				func() *string { return &a.Password })),
			spec.Optional("token", spec.LazyText("a token to log in with, instead of a user and password. HTTP "+
				"requests send it as a Bearer token", "example",
				func() *string { return &a.Token })),
		},
	}
}

// tlsSpec returns the spec that decodes target.tls. *v stays nil if the file lacks that field.
func tlsSpec(v **plan.TLS) *spec.Spec {
	t := new(plan.TLS)
	return &spec.Spec{
		Doc: "makes the built-in clients connect to the nodes with TLS. For a built-in store, brownout configures " +
			"the nodes with the same files, so `ca`, `cert` and `key` are required. kvserver has no TLS",
		BeforeDecode: func(*yamldoc.Node) { *v = t },
		Fields: []spec.Field{
			spec.Optional("ca", spec.LazyText("the PEM file of the certificate authority that signed the nodes' "+
				"certificates. By default, brownout trusts the same authorities as the host",
				"./certs/ca.crt", func() *string { return &t.CA })),
			spec.Optional("cert", spec.LazyText("the PEM file of the certificate that brownout presents as a client",
				"./certs/client.crt",
				func() *string { return &t.Cert })),
			spec.Optional("key", spec.LazyText("the PEM file of the client certificate's private key, which must not "+
				"be encrypted", "./certs/client.key",
				func() *string { return &t.Key })),
			spec.Optional("server_name", spec.LazyText("the name that the nodes' certificates must contain. By "+
				"default, any name is accepted",
				"db.example.com", func() *string { return &t.ServerName })),
		},
	}
}

// validateAuthAndTLS checks target.auth and target.tls. For a built-in target, it also checks that the nodes support
// the requested login and TLS settings.
func (t *Target) validateAuthAndTLS(k kind.Kind) (out []spec.Problem) {
	reject := func(field, msg, hint string) {
		out = append(out, spec.Problem{Path: "target." + field, Msg: msg, Hint: hint, DependsOn: []string{"target"}})
	}
	// A user's program may support any login and TLS, even as a proxy in front of a built-in target.
	unsupported := k.AuthForms == nil && t.replicaPrograms() == nil &&
		!slices.ContainsFunc(t.Groups, func(g plan.Group) bool { return g.Program != nil })
	sql := plan.ProtocolOf(t.clientProtocol()).SQL
	if !sql && t.clientProtocol() != "amqp" && t.Program != nil && t.Program.Database != "" {
		reject("database", "only client: postgres, mysql and amqp have a database", "remove database")
	}
	switch a := t.Auth; {
	case a == nil:
	case unsupported:
		reject("auth", k.Name+" has no logins", "remove auth")
	case a.Token != "" && a.User+a.Password != "":
		reject("auth", "auth has both a token and a user or password", "remove one of them")
	case sql && a.Token != "":
		reject("auth", t.clientProtocol()+" has no login by a token", "write user and password")
	case sql && a.User != "":
		// A user name without a password is valid, because an SQL server may trust the client or its certificate.
	case a.Token+a.Password == "":
		reject("auth", "auth has neither a password nor a token", "add one of them, or remove auth")
	case k.AuthForms != nil && !slices.Contains(k.AuthForms, loginMethod(a)):
		reject("auth", fmt.Sprintf("%s has no login by a %s alone", k.Name, loginMethod(a)), "write user and password")
	}
	if k.CheckAuth != nil {
		for _, e := range k.CheckAuth(t.Config, t.Auth) {
			reject("config."+e.Setting, e.Msg, "")
		}
	}
	switch c := t.TLS; {
	case c == nil:
	case unsupported:
		reject("tls", k.Name+" has no TLS", "remove tls")
	case strings.Contains(c.CA+c.Cert+c.Key, "-----BEGIN"):
		reject("tls", "ca, cert and key are paths, not PEM text", "write the text to a file, and name that")
	case (c.Cert == "") != (c.Key == ""):
		reject("tls", "a client certificate needs both cert and key", "add the other, or remove it")
	case k.AuthForms != nil && (c.CA == "" || c.Cert == ""):
		reject("tls", "the nodes of "+k.Name+" need a certificate",
			"write ca, cert and key; nodes and clients share them")
	}
	return out
}

// loginMethod returns how a logs in: with a token, with a user name and a password, or with a password alone.
func loginMethod(a *plan.Auth) string {
	switch {
	case a.Token != "":
		return kind.AuthToken
	case a.User != "":
		return kind.AuthUserPassword
	}
	return kind.AuthPassword
}
