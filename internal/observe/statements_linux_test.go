package observe

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
)

// lockedPostgreSQL is a script that starts a server. One session holds a lock and is idle, one waits for that lock, and
// one sleeps. The script's namespaces take the server and its files with them.
const lockedPostgreSQL = `set -e; mount -t tmpfs none /tmp; cd /tmp
	export PGDATA=/tmp/pg PGHOST=/tmp PGDATABASE=postgres
	exec setpriv --reuid nobody --pdeathsig keep sh -ec '
		initdb -N --no-locale -A trust
		postgres -k /tmp -h "" &
		until pg_isready; do sleep 0.02; done
		for session in 1 2; do (echo "BEGIN; SELECT pg_advisory_xact_lock(4711);"; sleep 600) | psql & done
		psql -c "SELECT pg_sleep(600), \$\$secret\$\$ -- secret"'`

func TestExternalStatementsOfPostgreSQLAreSampledOnlyOnRequest(t *testing.T) {
	needs.Host(t, needs.Root, needs.Program("pg_config"))
	programs := strings.TrimSpace(string(must(exec.CommandContext(t.Context(), "pg_config", "--bindir").Output())))
	needs.Host(t, needs.File(filepath.Join(programs, "postgres")))
	cmd := exec.CommandContext(t.Context(), "sh", "-c", lockedPostgreSQL)
	cmd.Env = append(os.Environ(), "PATH="+programs+":"+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC, Unshareflags: syscall.CLONE_NEWNS,
		Pdeathsig: syscall.SIGKILL,
	}
	must(0, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	server := must(FindProcesses([]int{cmd.Process.Pid}, nil))[0]

	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	asked := sampleStatements(ctx, []Node{{Name: "db", Pids: server.listPids, ReadStatements: true}})
	defer asked.stop()
	unseen := []run.Statement{
		{Text: "SELECT pg_advisory_xact_lock(?)", State: run.StatementOnLock},
		{Text: "SELECT pg_sleep(?), ?", State: run.StatementOther},
		{State: run.StatementIdleInTransaction},
	}
	for tick := time.Tick(50 * time.Millisecond); len(unseen) > 0; <-tick {
		sample := run.StackSample{Node: "db"}
		asked.addTo(&sample)
		for _, got := range sample.Statements {
			unseen = slices.DeleteFunc(unseen,
				func(want run.Statement) bool { return got.Text == want.Text && got.State == want.State })
		}
		if ctx.Err() != nil || !isAlive(cmd.Process.Pid) {
			t.Fatalf("never sampled %+v; the last sample is %+v", unseen, sample)
		}
	}

	unasked := sampleStatements(ctx, []Node{{Name: "db", Pids: server.listPids}})
	defer unasked.stop()
	sample := run.StackSample{Node: "db"}
	unasked.addTo(&sample)
	if len(unasked.samplers) > 0 || !sample.StatementsSkipped {
		t.Errorf("without a request: %d samplers, sample %+v", len(unasked.samplers), sample)
	}
}
