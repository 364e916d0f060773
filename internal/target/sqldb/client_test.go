package sqldb

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgproto3"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/selector"
	"brownout/internal/target/client"
	"brownout/internal/workload"
)

// A fakePostgres is a PostgreSQL server that injects one failure, at the first statement that starts with failOn.
// failure is an SQLSTATE, "hang up", "warn" or "roll back".
type fakePostgres struct {
	failOn, failure string
	standby         bool

	mu             sync.Mutex
	seenStatements []string // the first word of each statement of an operation
}

func (f *fakePostgres) serve(conn net.Conn) {
	defer conn.Close()
	b := pgproto3.NewBackend(conn, conn)
	if _, err := b.ReceiveStartupMessage(); err != nil {
		return
	}
	b.Send(&pgproto3.AuthenticationOk{})
	for {
		b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		_ = b.Flush() // If Flush fails, so does Receive.
		m, _ := b.Receive()
		if q, ok := m.(*pgproto3.Query); !ok || !f.replyTo(b, q.String) {
			return
		}
	}
}

func (f *fakePostgres) replyTo(b *pgproto3.Backend, statement string) (keepOpen bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	word := strings.Fields(statement)[0]
	value := " 1 2"
	if strings.Contains(statement, "pg_is_in_recovery") {
		value = fmt.Sprint(f.standby)[:1]
	} else if word != "SET" {
		f.seenStatements = append(f.seenStatements, word)
	}
	if word == f.failOn {
		f.failOn = ""
		switch f.failure {
		case "hang up":
			return false
		case "warn":
			b.Send(&pgproto3.NoticeResponse{Severity: "WARNING", Code: "01000", Routine: "SyncRepWaitForLSN"})
		case "roll back":
			word = "ROLLBACK"
		default:
			b.Send(&pgproto3.ErrorResponse{Severity: "ERROR", Code: f.failure})
			return true
		}
	}
	if word == "SELECT" {
		b.Send(&pgproto3.RowDescription{Fields: []pgproto3.FieldDescription{{Name: []byte("v")}}})
		b.Send(&pgproto3.DataRow{Values: [][]byte{[]byte(value)}})
	}
	b.Send(&pgproto3.CommandComplete{CommandTag: []byte(word)})
	return true
}

func (f *fakePostgres) statements() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return strings.Join(f.seenStatements, " ")
}

// runOperation runs one operation against the servers, which are named n1, n2 and so on.
func runOperation(t *testing.T, req history.Request, prefer, level string, servers ...*fakePostgres) history.Reply {
	t.Helper()
	to := workload.Cluster{Routing: prefer, Settings: map[string]string{"isolation": level}}
	for i := range servers {
		to.Endpoints = append(to.Endpoints, workload.Endpoint{Node: fmt.Sprint("n", i+1), Addr: fmt.Sprint(i)})
	}
	to.Connect = func(_ context.Context, _, addr string) (net.Conn, error) {
		ours, theirs := net.Pipe()
		go servers[addr[0]-'0'].serve(theirs)
		return ours, nil
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c, err := NewDialer(Postgres).Dial(ctx, to)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	return c.Do(ctx, req)
}

var (
	transactRequest = history.Request{Kind: history.Transact, Data: `{"steps":[{"op":"append","key":"k","value":3}]}`}
	queryRequest    = history.Request{Kind: history.Query, Data: `{"steps":[{"op":"read","key":"k"}]}`}
)

// Each PostgreSQL failure must yield the right outcome. The client must not resend a write that may have been applied.
func TestClientClassifiesPostgresErrors(t *testing.T) {
	put := history.Request{Kind: history.Put, Key: "k", Value: "v"}
	for _, tt := range []struct {
		req                         history.Request
		failOn, failure, want, sent string
	}{
		{transactRequest, "", "", "ok", "BEGIN INSERT COMMIT"},
		{transactRequest, "BEGIN", "hang up", "ok", "BEGIN BEGIN INSERT COMMIT"},
		{transactRequest, "INSERT", "hang up", "fail", "BEGIN INSERT"},
		{transactRequest, "INSERT", "53100", "fail", "BEGIN INSERT ROLLBACK"},
		{transactRequest, "INSERT", "40P01", "abort", "BEGIN INSERT ROLLBACK"},
		{transactRequest, "INSERT", "42P01", "ok", "BEGIN INSERT ROLLBACK CREATE BEGIN INSERT COMMIT"},
		{transactRequest, "COMMIT", "40001", "abort", "BEGIN INSERT COMMIT"},
		{transactRequest, "COMMIT", "40003", "unknown", "BEGIN INSERT COMMIT"},
		{transactRequest, "COMMIT", "57P01", "unknown", "BEGIN INSERT COMMIT"},
		{transactRequest, "COMMIT", "hang up", "unknown", "BEGIN INSERT COMMIT"},
		{transactRequest, "COMMIT", "warn", "unknown", "BEGIN INSERT COMMIT"},
		{transactRequest, "COMMIT", "roll back", "unknown", "BEGIN INSERT COMMIT"},
		{put, "INSERT", "hang up", "unknown", "INSERT"},
		{put, "INSERT", "warn", "unknown", "INSERT"},
		{history.Request{Kind: history.CAS, Expect: " 1 2"}, "", "", "ok", "BEGIN SELECT INSERT COMMIT"},
		{history.Request{Kind: history.CAS, Expect: "other"}, "", "", "ok", "BEGIN SELECT COMMIT"},
	} {
		server := &fakePostgres{failOn: tt.failOn, failure: tt.failure}
		rep := runOperation(t, tt.req, "leader", "serializable", server)
		got := string(rep.Outcome)
		if op := (history.Op{Outcome: rep.Outcome, Error: fmt.Sprint(rep.Err)}); op.Aborted() {
			got = "abort"
		}
		if got != tt.want || server.statements() != tt.sent {
			t.Errorf("%+v: %s (%v) after %s", tt, got, rep.Err, server.statements())
		}
	}
}

func TestStandbysServeOnlyReads(t *testing.T) {
	for _, tt := range []struct {
		req                 history.Request
		prefer, level, want string
	}{
		{queryRequest, "n1", "repeatable read", `n1 {"reads":[[1,2]]}`},
		{queryRequest, "n1", "serializable", `n3 {"reads":[[1,2]]}`},
		{queryRequest, "leader", "repeatable read", `n3 {"reads":[[1,2]]}`},
		{transactRequest, "any", "repeatable read", `n3 {"reads":[]}`},
	} {
		servers := []*fakePostgres{{standby: true}, {standby: true}, {}}
		if rep := runOperation(t, tt.req, tt.prefer, tt.level, servers...); rep.Node+" "+string(rep.Data) != tt.want {
			t.Errorf("%+v: %+v", tt, rep)
		}
	}
}

// The outcome of a MySQL error also depends on how far the transaction had got.
func TestClientClassifiesMySQLErrors(t *testing.T) {
	for _, tt := range []struct {
		err     error
		at      operationStage
		want    client.Result
		aborted bool
	}{
		{&mysql.MySQLError{Number: 1213}, stageCommitting, client.Refused, true},
		{&mysql.MySQLError{Number: 3101}, stageCommitting, client.Refused, true},
		{&mysql.MySQLError{Number: 9999, SQLState: [5]byte([]byte("40001"))}, stageCommitting, client.Refused, true},
		{&mysql.MySQLError{Number: 9999, SQLState: [5]byte([]byte("40003"))}, stageCommitting, client.OutcomeUnknown, false},
		{&mysql.MySQLError{Number: 1020}, stageOpen, client.Refused, true},
		{&mysql.MySQLError{Number: 1205}, stageOpen, client.Refused, true},
		{&mysql.MySQLError{Number: 1205}, stageUnsent, client.NotApplied, false},
		{&mysql.MySQLError{Number: 1205}, stageCommitting, client.OutcomeUnknown, false},
		{&mysql.MySQLError{Number: 1180}, stageCommitting, client.OutcomeUnknown, false},
		{&mysql.MySQLError{Number: 1047}, stageCommitting, client.OutcomeUnknown, false},
		{io.EOF, stageOpen, client.Refused, false},
		{io.EOF, stageCommitting, client.OutcomeUnknown, false},
	} {
		a := newFailedAttempt(new(mysqlDriver).classify(tt.err), tt.at, tt.err)
		if a.Result != tt.want || errors.Is(a.Err, history.ErrAborted) != tt.aborted {
			t.Errorf("%+v: %+v", tt, a)
		}
	}
}

func TestGuaranteedIsolationDependsOnDatabaseSQLLevelAndReplicaReads(t *testing.T) {
	pair := plan.Layout{{Leaders: selector.OneLeader}, {Leaders: selector.OneLeader}}
	for _, tt := range []struct {
		protocol, asked, endpoints string
		want                       history.Isolation
	}{
		{Postgres, "read uncommitted", "leader", history.ReadCommitted},
		{Postgres, "repeatable read", "leader", history.SnapshotIsolation},
		{Postgres, "repeatable read", "any", history.ReadCommitted},
		{Postgres, "serializable", "any", history.Serializable},
		{MySQL, "read uncommitted", "leader", history.ReadUncommitted},
		{MySQL, "repeatable read", "leader", history.ReadCommitted},
		{MySQL, "serializable", "leader", history.Serializable},
		{MySQL, "serializable", "any", history.ReadCommitted},
	} {
		l := plan.Load{Endpoints: tt.endpoints, Settings: map[string]string{"isolation": tt.asked}}
		if got, _ := DocumentedIsolation(tt.protocol, l, pair); got != tt.want {
			t.Errorf("%+v: %s", tt, got)
		}
	}
}

// FuzzParseList checks that an append adds exactly its value to the parsed list, whatever the row held before.
func FuzzParseList(f *testing.F) {
	f.Add(" 1 x\x00 2", int64(3))
	f.Fuzz(func(t *testing.T, text string, value int64) {
		got := parseList(new(fmt.Sprintf("%s %d", text, value)))
		if want := append(parseList(&text), value); !slices.Equal(got, want) {
			t.Errorf("%v, want %v", got, want)
		}
	})
}
