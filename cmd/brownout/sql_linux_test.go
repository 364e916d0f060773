package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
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

func (s sqlTestCase) test(t *testing.T) run.Result {
	needs.Host(t, append(s.needs, needs.Root)...)
	file, err := filepath.Abs("../../docs/examples/" + s.example + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	res, _ := runForResult(t, file, s.overrides...)
	if s.want == run.Pass {
		checkRunOfCorrectStore(t, res)
	}
	for _, c := range res.Checks {
		if c.Name == s.checkName && c.Verdict == s.want {
			return res
		}
	}
	t.Errorf("want %s for %s; the run is %s (%s) with the checks %+v", s.want, s.checkName, res.Verdict,
		res.Why, res.Checks)
	return res
}

// documentedIsolationCases returns scenarios without expectations, so that each database is checked against the
// isolation level that it documents.
func documentedIsolationCases() []sqlTestCase {
	short := []string{"timeline.baseline=2s", "timeline.recovery=3s", "workload.load.rate=100/s", "expect=[]"}
	return []sqlTestCase{
		{"postgres", "postgresql/txn", []needs.Need{needsPostgres}, short, "snapshot isolation", run.Pass},
		{"mariadb", "mariadb/txn", needsMariaDB, short, "serializable", run.Pass},
	}
}

func TestExternalSQLDatabasesSatisfyTheirDocumentedIsolationLevels(t *testing.T) {
	t.Parallel()
	for _, r := range documentedIsolationCases() {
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
		t.Run(r.name, func(t *testing.T) { r.test(t) })
	}
}

func TestExternalPostgreSQLExamplesLoseWritesOnlyWithAsyncCommit(t *testing.T) {
	t.Parallel()
	t.Run("kv", func(t *testing.T) {
		t.Parallel()
		res := runPostgreSQLExample(t, "kv")
		checkRunOfCorrectStore(t, res)
		if d := res.Durability; d.Verdict != "ok" || d.Evidence.N == 0 {
			t.Errorf("durability is %s, with the evidence %+v: %s", d.Verdict, d.Evidence, res.Why)
		}
	})
	t.Run("kv-async-commit", func(t *testing.T) {
		t.Parallel()
		res := runPostgreSQLExample(t, "kv-async-commit")
		if res.Verdict != run.Violation || res.Durability.Verdict != "lost" {
			t.Errorf("%s, durability %s: %s", res.Verdict, res.Durability.Verdict, res.Why)
		}
	})
}

func TestExternalPgbenchExampleMeasuresTheToolsRequests(t *testing.T) {
	t.Parallel()
	res := runPostgreSQLExample(t, "pgbench")
	checkRunOfCorrectStore(t, res)
	if !slices.ContainsFunc(res.Phases, func(p run.Phase) bool { return p.Ops["all"].OK > 0 }) {
		t.Errorf("no request of pgbench was measured: %+v", res.Load.Tool)
	}
	if lines := strings.Count(readRepoFile(t, "docs/examples/postgresql/pgbench.yaml"), "\n"); lines > 25 {
		t.Errorf("the scenario has %d lines; the docs promise at most 25", lines)
	}
}

func TestAccuracySQLExamplesPass(t *testing.T) {
	needs.QuietHost(t)
	for _, name := range []string{"kv", "pgbench"} {
		t.Run(name, func(t *testing.T) { checkPassed(t, runPostgreSQLExample(t, name)) })
	}
	for _, c := range documentedIsolationCases() {
		t.Run(c.name, func(t *testing.T) { checkPassed(t, c.test(t)) })
	}
}

// runPostgreSQLExample runs an example of a replicated PostgreSQL, with a shorter timeline and only one standby.
func runPostgreSQLExample(t *testing.T, name string) run.Result {
	needs.Host(t, needs.Root, needsPostgres)
	file, err := filepath.Abs("../../docs/examples/postgresql/" + name + ".yaml")
	if err != nil {
		t.Fatal(err)
	}
	res, _ := runForResult(t, file, "timeline.baseline=2s", "timeline.recovery=3s", "target.groups.standby.nodes=1")
	return res
}
