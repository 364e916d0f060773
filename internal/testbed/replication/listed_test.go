package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"brownout/cluster"
)

func TestListedReplicaCannotRetireItsCheck(t *testing.T) {
	// A position that ends with ' is in another log.
	read := func(line string) []cluster.Status {
		statuses := parseStatuses(strings.ReplaceAll(line, "'", ""))
		for i, word := range strings.Fields(line) {
			statuses[i].Replication.Log = fmt.Sprint(strings.HasSuffix(word, "'"))
		}
		return statuses
	}

	for _, tt := range []struct {
		name, before, after string
		declared            []string
		isPlanned           bool
		want                string // the list, and the outcomes
	}{
		{"became a primary", "*1 1 1", "*9 9 2'", nil, false, "[n1 n2 n3] caught_up caught_up stuck"},
		{"two left together", "*1 1 1", "*9 2' 2'", nil, false, "[n1 n2 n3] not_checked stuck stuck"},
		{"left without a leader", "1 1 1", "9 9 2'", nil, false, "[n1 n2 n3] caught_up caught_up stuck"},
		{"promoted by the scenario", "*1 1 1", "*9 9 2'", nil, true, "[n1 n2 n3] caught_up caught_up unknown"},
		{"always independent", "*1 1 1'", "*9 9 2'", nil, false, "[n1 n2] caught_up caught_up not_checked"},
		{"a failover to a new log", "*1 1 1", "9' *9'", nil, false, "[n1 n2 n3] caught_up caught_up"},
		{"became an arbiter", "*1 1 1", "*9 9 arbiter", nil, false, "[n1 n2 n3] caught_up caught_up unknown"},
		{"no position", "*1 1 ?", "*9 9 ?", nil, false, "[n1 n2] caught_up caught_up not_checked"},
		{"a probe without an answer", "*1 1 ?", "*9 9 ?", []string{"n3"}, false, "[n1 n2 n3] caught_up caught_up unknown"},
	} {
		var tracker Tracker
		got := fmt.Sprint(tracker.List(read(tt.before), tt.declared, zero))
		if tt.isPlanned {
			tracker.ExpectChange(zero.Add(time.Second))
		}

		catchUp := tracker.StartCatchUp(zero, time.Second)
		catchUp.Update(read(tt.after), zero)
		for _, r := range catchUp.Update(read(tt.after), zero.Add(time.Minute)) {
			got += " " + string(r.Outcome)
		}
		if got != tt.want {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
