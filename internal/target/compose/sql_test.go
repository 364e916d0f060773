package compose

import (
	"fmt"
	"strings"
	"testing"
)

func TestSQLLoginIsReadFromReplicaEnvironment(t *testing.T) {
	const app = " MYSQL_USER=u MYSQL_PASSWORD=p MYSQL_DATABASE=d"
	for _, tt := range []struct{ protocol, env, want string }{
		{"postgres", "POSTGRES_HOST_AUTH_METHOD=trust", "postgres:/"},
		{"postgres", "POSTGRES_USER=u POSTGRES_PASSWORD=p", "u:p/u"},
		{"postgres", "POSTGRESQL_USERNAME=u POSTGRESQL_PASSWORD=p POSTGRESQL_DATABASE=d", "u:p/d"},
		{"mysql", "MYSQL_ALLOW_EMPTY_PASSWORD=1", "root:/"},
		{"mysql", "MARIADB_ROOT_PASSWORD=r" + app, "root:r/d"},
		{"mysql", "MYSQL_ROOT_PASSWORD=r MYSQL_ROOT_HOST=localhost" + app, "u:p/d"},
		{"mysql", "MYSQL_RANDOM_ROOT_PASSWORD=1" + app, "u:p/d"},
	} {
		s := &service{isReplica: true, env: map[string]string{}}
		for pair := range strings.FieldsSeq(tt.env) {
			name, value, _ := strings.Cut(pair, "=")
			s.env[name] = value
		}
		p := &project{services: []*service{{env: map[string]string{"POSTGRES_USER": "other"}}, s}}
		login, database := p.sqlLogin(tt.protocol)
		if got := fmt.Sprintf("%s:%s/%s", login.User, login.Password, database); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}
