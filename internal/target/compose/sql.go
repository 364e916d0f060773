package compose

import (
	"cmp"
	"strings"

	"brownout/internal/plan"
)

// envValue returns the value of a service's environment variable. If the variable NAME_FILE is set, it returns the
// content of that file instead.
func (p *project) envValue(s *service, name string) string {
	if file := s.env[name+"_FILE"]; file != "" {
		return strings.TrimRight(p.readMounted(s, file), "\r\n")
	}
	return s.env[name]
}

// sqlLogin returns the account and the database that common database images create from the replicas' environment. It
// searches all replicas, because a standby often repeats only some of the primary's variables.
func (p *project) sqlLogin(protocol string) (login plan.Auth, database string) {
	get := func(prefixes, name string) (value string) {
		for _, s := range p.services {
			for prefix := range strings.FieldsSeq(prefixes) {
				if s.isReplica {
					value = cmp.Or(value, p.envValue(s, prefix+name))
				}
			}
		}
		return value
	}
	if protocol == "postgres" {
		const prefixes = "POSTGRES_ POSTGRESQL_ PATRONI_SUPERUSER_"
		login.User = cmp.Or(get(prefixes, "USER"), get(prefixes, "USERNAME"), "postgres")
		login.Password = cmp.Or(get(prefixes, "PASSWORD"), get("PGPASSWORD_", "SUPERUSER"))
		return login, cmp.Or(get(prefixes, "DB"), get(prefixes, "DATABASE"), get("POSTGRES_", "USER"))
	}
	const prefixes = "MARIADB_ MYSQL_"
	database = get(prefixes, "DATABASE")
	root := plan.Auth{User: "root", Password: get(prefixes, "ROOT_PASSWORD")}
	user := plan.Auth{User: get(prefixes, "USER"), Password: get(prefixes, "PASSWORD")}
	// Prefer root, because only root may query a node's replication status.
	remoteRoot := root.Password != "" && cmp.Or(get(prefixes, "ROOT_HOST"), "%") == "%" &&
		get(prefixes, "RANDOM_ROOT_PASSWORD") == ""
	if remoteRoot || user.User == "" || database == "" {
		return root, database
	}
	return user, database
}

// database returns the database in which an SQL client creates its table, or the virtual host for an AMQP client.
func (p *project) database() string {
	if p.speaksAMQP() {
		return p.virtualHost()
	}
	protocol := plan.ProtocolOf(p.targetDefaults.Client...)
	if !protocol.SQL {
		return ""
	}
	_, database := p.sqlLogin(protocol.Name)
	return cmp.Or(p.targetDefaults.Database, database)
}
