package scaffold

// An example is a scenario from the manual that "brownout init --example" writes, with the files that it refers to.
type example struct {
	Name     string
	summary  string
	scenario string   // path below docs
	files    []string // names of the other files, in the scenario's directory
	debian   []string // the Debian packages that the example needs
	Conda    []string // the conda-forge packages that it needs; the scenario expects them in /opt/NAME
	needs    string   // what it needs instead of such packages
	prepare  []string // shell commands to run in the example's directory before the first run
	command  string   // the brownout command that runs it; the default is "run"
	note     string   // printed after the commands

	hasGoTests bool // whether it needs package brownouttest
}

// Examples is the table behind "brownout init --example" and the index in docs/README.md.
var Examples = []example{
	{
		Name: "postgresql", summary: "PostgreSQL with a standby that lags; the primary loses power",
		scenario: "examples/postgresql/standby.yaml",
		debian:   []string{"postgresql"},
	},
	{
		Name: "patroni", summary: "Patroni promotes a PostgreSQL standby after a power loss",
		scenario: "examples/postgresql/patroni.yaml",
		debian:   []string{"postgresql", "patroni", "python3-etcd", "etcd-server"},
	},
	{
		Name: "mariadb", summary: "MariaDB's serializable transactions survive a power loss",
		scenario: "examples/mariadb/txn.yaml",
		debian:   []string{"mariadb-server"},
	},
	{
		Name: "galera", summary: "A MariaDB Galera cluster has a partition, then a power loss",
		scenario: "examples/mariadb/galera.yaml", files: []string{"galera-node.sh"},
		debian: []string{"mariadb-server", "galera-4", "rsync", "lsof"},
	},
	{
		Name: "mysql", summary: "MySQL Group Replication elects a new primary after a crash",
		scenario: "examples/mysql/group-replication.yaml",
		Conda:    []string{"mysql-server", "mysql-client"},
	},
	{
		Name: "rabbitmq", summary: "RabbitMQ's quorum queues keep their messages when a node crashes",
		scenario: "examples/rabbitmq/quorum.yaml",
		debian:   []string{"rabbitmq-server"},
	},
	{
		Name: "mongodb", summary: "A MongoDB replica set fails over, with a client program in Python",
		scenario: "examples/mongodb/replica-set.yaml", files: []string{"client.py", "admin.py"},
		Conda: []string{"mongodb", "pymongo"},
	},
	{
		Name: "minio", summary: "Four MinIO nodes keep their objects when one crashes, with the S3 client",
		scenario: "examples/minio/distributed.yaml",
		Conda:    []string{"minio-server"},
	},
	{
		Name: "compose", summary: "An application from a compose file: three etcd members and a proxy",
		scenario: "examples/compose/scenario.yaml", files: []string{"compose.yaml", "build-image.sh"},
		debian:  []string{"etcd-server"},
		prepare: []string{"sh build-image.sh"},
	},
	{
		Name: "shop", summary: "A shop of three services loses replies, and has ten retry bugs to hunt",
		scenario: "examples/shop/scenario.yaml",
		files:    []string{"compose.yaml", "build-image.sh", "client.py", "services.py"},
		debian:   []string{"python3"},
		prepare:  []string{"sh build-image.sh"},
		note: "The run passes. To find a bug, run: " +
			"sudo brownout hunt scenario.yaml --for 5m --set target.env.BUG=new-key-per-retry",
	},
	{
		Name: "load-tool", summary: "A load tool, pgbench, loads PostgreSQL while replication is slow",
		scenario: "examples/postgresql/pgbench.yaml",
		debian:   []string{"postgresql"},
	},
	{
		Name: "sweep", summary: "A sweep finds the fsync delay that halves a store's throughput",
		scenario: "sweep/leader-disk.yaml", command: "sweep",
		note: "The sweep takes a few minutes. It excludes the trials during which other processes keep the host " +
			"busy; add --busy-host to keep them. After Ctrl-C, the same command resumes the sweep.",
	},
	{
		Name: "mystore", summary: "Your own store: a small server in Go, with a client program",
		scenario: "examples/mystore/mystore.yaml", files: []string{"store.go", "client.py"},
		debian:  []string{"golang-go", "python3"},
		prepare: []string{"CGO_ENABLED=0 go build -o store store.go"},
		note: "Expect a violation: store.go acknowledges a write without an fsync. " +
			"Call file.Sync() before it replies, and the run passes.",
	},
	{
		Name: "go-raft", summary: "A service on hashicorp/raft has a minute of failovers",
		scenario: "examples/go-raft/scenario.yaml",
		files: []string{
			"main.go", "api.go", "store.go", "snapshots.go", "go.mod", "go.sum", "raftkv_test.go", "github-workflow.yml",
		},
		hasGoTests: true,
		needs:      "Go 1.27 or later",
		prepare:    []string{"CGO_ENABLED=0 go build -o raftkv ."},
		note: "The build needs Go 1.27 or later, and downloads hashicorp/raft. The run passes. " +
			"To see a stale read, add: --set target.env.READS=stale",
	},
}
