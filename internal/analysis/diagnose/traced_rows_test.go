package diagnose

import (
	"fmt"
	"testing"

	"brownout/internal/run"
)

func TestMetersGetOnlyTheTimeThatTheTracerDidNotMeasure(t *testing.T) {
	for _, tt := range []struct {
		name, wait string
		meter      *row
		want       string
	}{
		{"a measured wait stays", "blocked/timer", newRow(run.InDisk, "n1", 6), "blocked 10"},
		{"unattributed time", "unattributed", newRow(run.InDisk, "n1", 6), "disk 6"},
		{"a guess", "queued blocked/timer", newRow(run.InDisk, "n1", 6), "disk 10"},
		{"a guess beside a small wait", "queued blocked/timer", newRow(run.InDisk, "n1", 1), "blocked 9, disk 1"},
		{"the same state", "disk", newRow(run.InDisk, "n1", 6), "disk 10"},
		{"an ordinary wait", "unattributed", newRow(run.InDisk, "n1", 6, asOrdinary), ""},
		{"a busy job", "unattributed", newRow(run.OnCPU, "n2", 6), ""},
		{"blocked threads without requests", "unattributed", newRow(run.OnLocks, "n1", 6, asIndirect), ""},
	} {
		table := table{rows: []*row{tt.meter}, total: 10e6}
		table.addTraced(analysisOf(nil, oneSecondOfTraffic(requestsByNode{"n1": {requestsFromClients(50, 10, tt.wait)}})))
		assertEqual(t, tt.name, formatRows(table.rows), tt.want)
	}
}

func TestSmallTracedRowIsACauseUnlessTheHostCanProduceIt(t *testing.T) {
	for _, tt := range []struct {
		second run.RequestPart
		want   bool
	}{
		{parsePart(1.5, "blocked/timer"), true},
		{parsePart(1.4, "blocked/timer"), false},
		{parsePart(9, "peer peer=n2"), true},
		{parsePart(9, "peer/relayed peer=n2"), false},
		{parsePart(9, "disk"), false},
		{parsePart(10, "disk"), true},
		{parsePart(9, "queued blocked/timer"), false},
	} {
		before := requestsFromClients(50, 1, "cpu")
		now := requestsFromCaller(clientEnd, 50, parsePart(31, "cpu"), tt.second)
		r := analysisOf(oneSecondOfTraffic(requestsByNode{"n1": {before}}), oneSecondOfTraffic(requestsByNode{"n1": {now}}))
		assertEqual(t, fmt.Sprint(tt.second), r.rows(1)[1].isCause, tt.want)
	}
}
