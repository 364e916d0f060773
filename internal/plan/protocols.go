package plan

// A Protocol is a built-in client that a program or a compose service can name in its `client` field.
type Protocol struct {
	Name  string
	Port  int  // the protocol's default port
	Roles bool // whether brownout can query a node for its role, such as leader
	SQL   bool // whether the client selects a database, and may log in without a password
	// Workloads lists the workloads that the client supports. nil means the workloads of the built-in target that has
	// the protocol's name.
	Workloads []string
	// ErrorPattern is a regular expression for an error reply as a history records it. Its group identifies the error,
	// and can be an entry of [Program.UnknownErrors]. It is "" if the client takes no error reply as "not applied".
	ErrorPattern string
}

// Protocols has one row for each built-in client. Package target has the code that connects with each of them.
var Protocols = []Protocol{
	{Name: "redis", Port: 6379, Roles: true, ErrorPattern: `^(ERR [^':]*\w|ASK|OOM|[A-Z]{4,})\b`},
	{Name: "etcd", Port: 2379, Roles: true, ErrorPattern: `^rpc error: code = \w+ desc = (.+)`},
	{
		Name:         "postgres",
		Port:         5432,
		Roles:        true,
		SQL:          true,
		Workloads:    []string{"kv", "txn"},
		ErrorPattern: `ERROR: .*\((SQLSTATE \w+)\)`,
	},
	{
		Name:         "mysql",
		Port:         3306,
		Roles:        true,
		SQL:          true,
		Workloads:    []string{"kv", "txn"},
		ErrorPattern: `\b(Error \d+)\b`,
	},
	{Name: "amqp", Port: 5672, Workloads: []string{"queue"}},
}

// ProtocolOf returns the protocol that a client field names. It returns the zero value if the field names a client
// program or is empty.
func ProtocolOf(client ...string) Protocol {
	for _, p := range Protocols {
		if len(client) == 1 && p.Name == client[0] {
			return p
		}
	}
	return Protocol{}
}

// ProtocolNames returns the names of all built-in clients.
func ProtocolNames() (names []string) {
	for _, p := range Protocols {
		names = append(names, p.Name)
	}
	return names
}
