package compose

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
)

// A store describes a well-known stateful server, such as PostgreSQL or Redis.
type store struct {
	names    string // space-separated names of the store's images and programs
	port     int
	protocol string // the client protocol: redis, etcd, http, postgres, mysql or amqp, or "" for any other protocol
	portVars string // space-separated environment variables that set the store's port
}

// knownStores lists the well-known stores. Databases come before the caches, queues and coordinators that accompany
// them.
var knownStores = []store{
	{
		"postgres postgresql postgis pgvector timescaledb citus patroni spilo", 5432, "postgres",
		"PGPORT POSTGRESQL_PORT_NUMBER",
	},
	{"mysql mysqld mariadb mariadbd percona", 3306, "mysql", "MYSQL_TCP_PORT MYSQL_PORT_NUMBER MARIADB_PORT_NUMBER"},
	{"mongo mongod mongodb", 27017, "", "MONGODB_PORT_NUMBER"},
	{"mssql sqlserver", 1433, "", "MSSQL_TCP_PORT"},
	{"cockroach cockroachdb", 26257, "", ""},
	{"cassandra scylla scylladb", 9042, "", ""},
	{"clickhouse", 8123, "http", ""},
	{"couchdb", 5984, "http", ""},
	{"neo4j", 7474, "http", ""},
	{"influxdb influxd", 8086, "http", ""},
	{"elasticsearch opensearch", 9200, "http", ""},
	{"qdrant", 6333, "http", ""},
	{"redis valkey keydb dragonfly", 6379, "redis", "REDIS_PORT_NUMBER VALKEY_PORT_NUMBER"},
	{"kvrocks", 6666, "redis", ""},
	{"kafka redpanda", 9092, "", ""},
	{"rabbitmq", 5672, "amqp", "RABBITMQ_NODE_PORT RABBITMQ_NODE_PORT_NUMBER"},
	{"nats", 4222, "", ""},
	{"etcd", 2379, "etcd", ""},
	minio,
	{"consul", 8500, "http", ""},
	{"zookeeper", 2181, "", "ZOOKEEPER_CLIENT_PORT"},
	{"memcached", 11211, "", ""},
}

// storeNameFillerWords lists the words that may accompany a store's name in the name of an image or a service. Any
// other word, as in mongo-express, indicates a different program.
var storeNameFillerWords = strings.Fields(`server db database cache stack cluster ha repmgr galera xtradb alpine cp oss docker
	community enterprise node master primary slave replica standby secondary`)

// storeNamed returns the store that an image, program or service name refers to, or the zero store.
func storeNamed(name string) store {
	var words []string
	for _, w := range strings.FieldsFunc(strings.ToLower(name), func(r rune) bool { return r == '-' || r == '_' }) {
		w = strings.TrimRight(w, "0123456789.")
		if w != "" && !slices.Contains(storeNameFillerWords, w) {
			words = append(words, w)
		}
	}
	for _, st := range knownStores {
		if len(words) == 1 && slices.Contains(strings.Fields(st.names), words[0]) {
			return st
		}
	}
	return store{}
}

// detectStore returns the store that the service runs, or the zero store. It also inspects the command, because a
// store's image can run the store's client tools too.
func (s *service) detectStore() store {
	command := strings.Join(s.argv, " ")
	server := findLastMatch(`\b((?:redis|valkey|keydb)-server|mongod|mysqld|mariadbd)\b`, command)
	tool := findLastMatch(`\b(\w+-cli|\w+-benchmark|psql|pgbench|pg_dump|mysqldump|etcdctl|mongosh|mongoimport|mongorestore|`+
		`kafka-topics)\b`, command) != "" && findLastMatch(`(exec postgres|entrypoint\.sh postgres)\b`, command) == ""
	sentinel := strings.Contains(command, "-sentinel")
	if s.isJob || s.isIdleContainer() || sentinel || (tool && server == "") || containsAnyWord(auxiliaryWords, s.program()) {
		return store{}
	}
	if server == "" && containsAnyWord(auxiliaryWords, s.Name) && !containsAnyWord(storeNameFillerWords, s.Name) && s.program() != "" {
		return store{}
	}
	program, _, _ := strings.Cut(s.program(), " ")
	image := path.Base(strings.TrimSuffix(s.repository(), "/server"))
	if s.imageUnnamed {
		image = ""
	}
	if st := cmp.Or(storeNamed(server), storeNamed(program), storeNamed(image), storeNamed(s.Name)); st.port != 0 {
		// The Redis and PostgreSQL images have no subcommands. If such a service has a command that does not start the
		// server, the service is not a store.
		direct := st.protocol == "redis" || st.protocol == "postgres"
		own := strings.Join(slices.Concat(s.Entrypoint, s.Command), " ")
		starts := containsAnyWord(strings.Fields(st.names), own) || findLastMatch(`(\.sh|\.conf|entrypoint)`, own) != ""
		if direct && program != "" && !starts {
			return store{}
		}
		return st
	}
	for _, st := range knownStores { // Recognize any other image by a port that only one store uses.
		if st.protocol != "http" && cmp.Or(s.ports()...) == st.port && !containsAnyWord(auxiliaryWords, s.Name, image) {
			return st
		}
	}
	return store{}
}

// findLastMatch returns the first non-empty group of the last match of expr in text. It uses the last match because a
// later setting overrides an earlier one.
func findLastMatch(expr, text string) string {
	all := regexp.MustCompile(expr).FindAllStringSubmatch(text, -1)
	if all == nil {
		return ""
	}
	return cmp.Or(all[len(all)-1][1:]...)
}

// readMounted returns the content of a file that the compose file mounts into the service, or "" if there is none.
func (p *project) readMounted(s *service, file string) string {
	file = resolvePath(s.container.Dir, file)
	for _, m := range slices.Backward(s.container.Mounts) {
		if !isUnder(file, m.Target) || (m.Kind != plan.MountBind && m.Kind != plan.MountFile) {
			continue
		}
		if m.Source == "" {
			return m.Content
		}
		text, _ := readFile(path.Join(resolvePath(p.dir, m.Source), m.Subpath, file[len(m.Target):]), maxFileBytes)
		return string(text) // Ignore a read error, because a job may create the file later.
	}
	return ""
}

// settingsText returns the content of the configuration files that the service's command names, followed by the command
// with one flag per line.
func (p *project) settingsText(s *service) string {
	var files, flags strings.Builder
	for i, arg := range s.argv {
		script := i > 0 && findLastMatch(`^(-[a-z]*c)$`, s.argv[i-1]) != ""
		if script {
			arg = p.expandScript(s, arg)
		} else if (strings.ContainsAny(arg, " ;&|'\"") && !strings.HasPrefix(arg, "--")) || arg == "" {
			arg = strconv.Quote(arg)
		}
		flags.WriteString(" " + arg)
	}
	for _, name := range []string{"REDIS_ARGS", "REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS"} {
		if containsAnyWord([]string{"stack", "bitnami", "bitnamilegacy", "valkey"}, s.repository()) {
			flags.WriteString(" " + s.env[name])
		}
	}
	for _, file := range regexp.MustCompile(`[\w./-]+\.(conf|cnf|cfg)\b`).FindAllString(flags.String(), 8) {
		files.WriteString(p.readMounted(s, file) + "\n")
	}
	return files.String() + strings.NewReplacer(" --", "\n", " -c ", "\n").Replace(flags.String())
}

// expandScript substitutes the variables in a shell script, and replaces $(cat FILE) with the content of a mounted
// file.
func (p *project) expandScript(s *service, script string) string {
	script = os.Expand(script, func(name string) string {
		name, rest, _ := strings.Cut(name, ":")
		if otherwise, ok := strings.CutPrefix(rest, "-"); ok {
			return cmp.Or(s.env[name], otherwise)
		}
		return s.env[name]
	})
	cat := regexp.MustCompile(`\$\(cat "?([\w./-]+)"?\)`)
	return cat.ReplaceAllStringFunc(script, func(call string) string {
		return strings.TrimSpace(p.readMounted(s, cat.FindStringSubmatch(call)[1]))
	})
}

// serviceSetting returns the value of a command-line flag or of a line in a configuration file, or "" if it is not set.
// name is a regular expression.
func (p *project) serviceSetting(s *service, name string) string {
	value := findLastMatch(`(?m)^[ \t]*(?:`+name+`)[ \t=:]+(?:("(?:[^"\\]|\\.)*")|'([^']*)'|(\S+))`, p.settingsText(s))
	if text, err := strconv.Unquote(value); err == nil {
		return text
	}
	return value
}

// configuredPort returns the port that a store's command, files or variables set, or 0 if they set none.
func (p *project) configuredPort(s *service) int {
	st := s.detectStore()
	text := p.serviceSetting(s, "port")
	switch {
	case st.port == 0:
		return 0
	case st.protocol == "etcd":
		text = findLastMatch(`:(\d+)`, cmp.Or(p.serviceSetting(s, "listen-client-urls"), s.env["ETCD_LISTEN_CLIENT_URLS"]))
	case st == minio:
		text = findLastMatch(`(\d+)$`, cmp.Or(p.serviceSetting(s, "address"), s.env["MINIO_ADDRESS"]))
	case st.protocol == "postgres":
		text = cmp.Or(text, findLastMatch(`(?:postgres|\.sh) -p ?(\d+)`, strings.Join(s.argv, " ")))
	case text == "0":
		text = p.serviceSetting(s, "tls-port")
	}
	for name := range strings.FieldsSeq(st.portVars) {
		text = cmp.Or(text, s.env[name])
	}
	return parsePort(text)
}

// parsePort parses a port number. It returns 0 if text is not a valid port.
func parsePort(text string) int {
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return 0
	}
	return int(port)
}

// redisPassword returns the password that a Redis service requires, or "" if none is known.
func (p *project) redisPassword(s *service) string {
	password := p.serviceSetting(s, "requirepass")
	if !strings.Contains(s.repository(), "bitnami") { // Only Bitnami's images read the variables below.
		return password
	}
	return cmp.Or(password, s.env["REDIS_PASSWORD"], s.env["VALKEY_PASSWORD"],
		strings.TrimSpace(p.readMounted(s, s.env["REDIS_PASSWORD_FILE"])))
}
