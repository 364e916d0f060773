package statements

import (
	"slices"
	"strconv"
	"testing"

	"brownout/internal/run"
)

func TestSumsCountEachBackendButEachLockWaitOnce(t *testing.T) {
	waiter := activity{"UPDATE t", objectLock.state()}
	holder := activity{"SELECT f()", notWaiting.state()}
	s := sums{}
	s.add(snapshot{map[activity]int64{waiter: 5, holder: 2}, true}, 10)
	s.add(snapshot{map[activity]int64{holder: 1}, false}, 10)
	want := []run.Statement{
		{Text: "UPDATE t", State: run.StatementOnLock, NS: 50},
		{Text: "SELECT f()", State: run.StatementOnCPU, NS: 30, DuringLockWaitNS: 10},
	}
	if got := s.largest(); !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestSumsLimitTheStatementsOfEachStateSeparately(t *testing.T) {
	found := snapshot{backends: map[activity]int64{{"COMMIT", fileIO.state()}: 1}}
	for i := range 3 * maxStatementsPerState {
		found.backends[activity{strconv.Itoa(i), run.StatementOnCPU}] = 2
	}
	s := sums{}
	s.add(found, 1)
	if got := s.largest(); len(got) != maxStatementsPerState+1 || got[len(got)-1].State != run.StatementOnDisk {
		t.Errorf("got %+v, want %d statements on a CPU and one on the disk", got, maxStatementsPerState)
	}
}
