package main

import (
	"os"
	"path/filepath"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

var (
	needsPostgres = needs.Program("/usr/lib/postgresql/15/bin/postgres")
	needsMariaDB  = []needs.Need{
		needs.ProgramVersion("/usr/sbin/mariadbd", "10.11"),
		needs.Program("mariadb-install-db"), needs.Program("mariadb"),
	}
)

// An sqlTestCase is a scenario from docs/examples, and the verdict that one of its checks must have.
type sqlTestCase struct {
	name, example string
	needs         []needs.Need
	overrides     []string
	checkName     string
	want          run.Verdict
}

func (s sqlTestCase) test(t *testing.T) {
	needs.Host(t, append(s.needs, needs.Root)...)
	file, err := filepath.Abs("../../docs/examples/" + s.example + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	res, _ := runForResult(t, file, s.overrides...)
	if s.want == run.Pass {
		expectPass(t, res)
	}
	for _, c := range res.Checks {
		if c.Name == s.checkName && c.Verdict == s.want {
			return
		}
	}
	t.Errorf("want %s for %s; the run is %s (%s) with the checks %+v", s.want, s.checkName, res.Verdict,
		res.Why, res.Checks)
}

// The scenarios have no expectations, so each database is checked against the isolation level that it documents.
func TestExternalSQLDatabasesSatisfyTheirDocumentedIsolationLevels(t *testing.T) {
	t.Parallel()
	short := []string{"timeline.baseline=2s", "timeline.recovery=3s", "workload.load.rate=100/s", "expect=[]"}
	for _, r := range []sqlTestCase{
		{"postgres", "postgresql/txn", []needs.Need{needsPostgres}, short, "snapshot isolation", run.Pass},
		{"mariadb", "mariadb/txn", needsMariaDB, short, "serializable", run.Pass},
	} {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			r.test(t)
		})
	}
}

// The test varies the isolation level and the durability settings of the example databases, and checks that each
// verdict matches the known behaviour of that configuration.
func TestExternalSQLVerdictMatchesEachDocumentedIsolationLevel(t *testing.T) {
	if os.Getenv("BROWNOUT_BUGS") == "" {
		t.Skip("takes minutes; run make bugs")
	}
	const (
		single, innoDB         = "postgresql/txn", "mariadb/jepsen-repeatable-read"
		snapshot, serializable = "snapshot isolation", "serializable"
		asyncCommit            = "target.command=postgres -c listen_addresses=* -c synchronous_commit=off"
	)
	postgres := []needs.Need{needsPostgres}
	levels := func(asked, judged string) []string {
		return []string{"workload.isolation=" + asked, "expect=[" + judged + "]"}
	}
	for _, r := range []sqlTestCase{
		{"read committed", single, postgres, levels("read committed", snapshot), snapshot, run.Violation},
		{"repeatable read", single, postgres, levels("repeatable read", serializable), serializable, run.Violation},
		{"serializable", single, postgres, levels(serializable, serializable), serializable, run.Pass},
		{"asynchronous commit", single, postgres, []string{asyncCommit}, "durable", run.Violation},
		{"InnoDB serializable", innoDB, needsMariaDB, levels(serializable, snapshot), snapshot, run.Pass},
	} {
		t.Run(r.name, r.test)
	}
}
